package etcdauth

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"

	"supercluster/api/core"
	"supercluster/api/rpc"
	"supercluster/registry/access"
)

// service implements etcd's Auth service in the namespace that the caller selects.
type service struct {
	etcdserverpb.UnsafeAuthServer
	*Authenticator
}

// Service returns etcd's Auth service.
func (a *Authenticator) Service() rpc.Service {
	read := func(name string, verb access.Verb, kind access.Thing) rpc.Method {
		return rpc.Row(name, verb, kind, core.ClassRead, rpc.Small, slog.LevelDebug)
	}
	write := func(name string, verb access.Verb) rpc.Method {
		return rpc.Row(name, verb, access.KindEtcdUser, core.ClassWrite, rpc.Small, slog.LevelInfo)
	}
	return rpc.Service{
		Desc: &etcdserverpb.Auth_ServiceDesc, Impl: service{Authenticator: a},
		HTTP: rpc.Gateway(gw.RegisterAuthHandlerClient, etcdserverpb.NewAuthClient),
		Methods: []rpc.Method{
			rpc.Row("Authenticate", access.VerbCreate, access.KindEtcdUser, core.ClassFree, 4*rpc.Small, slog.LevelDebug).WithoutAuth(),
			read("AuthStatus", access.VerbGet, access.KindSelf), write("AuthEnable", access.VerbAdmin), write("AuthDisable", access.VerbAdmin),
			// A user may get itself and its roles.
			read("UserGet", access.VerbGet, access.KindSelf), read("RoleGet", access.VerbGet, access.KindSelf),
			read("UserList", access.VerbList, access.KindEtcdUser), read("RoleList", access.VerbList, access.KindEtcdUser),
			write("UserAdd", access.VerbPut), write("UserChangePassword", access.VerbPut), write("UserGrantRole", access.VerbPut),
			write("UserRevokeRole", access.VerbDelete), write("UserDelete", access.VerbDelete),
			write("RoleAdd", access.VerbPut), write("RoleGrantPermission", access.VerbPut),
			write("RoleRevokePermission", access.VerbDelete), write("RoleDelete", access.VerbDelete),
		},
	}
}

func (s service) AuthStatus(ctx context.Context, _ *etcdserverpb.AuthStatusRequest) (*etcdserverpb.AuthStatusResponse, error) {
	r, err := s.read(ctx)
	return &etcdserverpb.AuthStatusResponse{Header: s.header(ctx), Enabled: r.enabled(), AuthRevision: r.changes + 1}, err
}

func (s service) AuthEnable(ctx context.Context, _ *etcdserverpb.AuthEnableRequest) (*etcdserverpb.AuthEnableResponse, error) {
	if err := allowChange(ctx, access.VerbAdmin); err != nil {
		return nil, err
	}
	header, err := s.change(ctx, func(d *draft) error {
		switch u, err := d.user(root); {
		case errors.Is(err, errNoUser):
			return errNoRootUser
		case err != nil:
			return err
		case !slices.Contains(u.Roles, root):
			return errNoRootRole
		case !d.enabled():
			d.enabledAt = d.changes
		}
		return nil
	})
	return &etcdserverpb.AuthEnableResponse{Header: header}, err
}

func (s service) AuthDisable(ctx context.Context, _ *etcdserverpb.AuthDisableRequest) (*etcdserverpb.AuthDisableResponse, error) {
	if err := allowChange(ctx, access.VerbAdmin); err != nil {
		return nil, err
	}
	header, err := s.change(ctx, func(d *draft) error {
		d.enabledAt = 0
		return nil
	})
	return &etcdserverpb.AuthDisableResponse{Header: header}, err
}

func (s service) header(ctx context.Context) *etcdserverpb.ResponseHeader {
	if s.cfg.HeaderFor != nil {
		return s.cfg.HeaderFor(ctx)
	}
	return s.cfg.Header()
}
