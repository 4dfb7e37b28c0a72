package etcdauth

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

func newKey() []byte {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // crypto/rand does not fail
	return key
}

var errHasNoPassword = fault.New(fault.Invalid, "a user that is created without a password cannot have one")

func (s service) UserAdd(ctx context.Context, req *etcdserverpb.AuthUserAddRequest) (*etcdserverpb.AuthUserAddResponse, error) {
	name, u := req.GetName(), &user{NoPassword: req.GetOptions().GetNoPassword(), Key: newKey()}
	err := cmp.Or(allowChange(ctx, access.VerbPut, userPrefix+name), checkName(name, errEmptyUser))
	switch {
	case err != nil:
	case strings.Contains(name, "/"):
		err = fault.Field("name", "must not contain a slash; TENANT/NAMESPACE/NAME is only for logging in")
	case !u.NoPassword:
		u.Hash, err = s.newHash(ctx, core.CallFrom(ctx).Selected.Tenant, req.GetPassword(), req.GetHashedPassword())
	case req.GetPassword() != "" || req.GetHashedPassword() != "":
		err = errHasNoPassword
	default:
		u.RegionWide = core.CallFrom(ctx).Principal.Administers(access.AllTenants)
	}
	if err != nil {
		return nil, err
	}
	header, err := s.change(ctx, func(d *draft) error { return d.create(userPrefix, name, u, MaxUsers, errUserExists) })
	return &etcdserverpb.AuthUserAddResponse{Header: header}, err
}

// self returns the name of the etcd user that makes a call, and false for any other caller.
func self(ctx context.Context, r *realm) (string, bool) {
	p := &core.CallFrom(ctx).Principal
	name, ok := strings.CutPrefix(p.Name, principalName(r, ""))
	return name, ok && p.Role == access.RoleAnonymous && len(p.Identity.GetSubjects()) == 0
}

func (s service) UserGet(ctx context.Context, req *etcdserverpb.AuthUserGetRequest) (*etcdserverpb.AuthUserGetResponse, error) {
	r, err := s.read(ctx)
	if name, isUser := self(ctx, &r); !isUser || name != req.GetName() {
		err = cmp.Or(allow(ctx, access.VerbGet, userPrefix+req.GetName()), err)
	}
	if err != nil {
		return nil, err
	}
	u, err := r.user(req.GetName())
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.AuthUserGetResponse{Header: s.header(ctx), Roles: u.Roles}, nil
}

// list returns the names of the users or of the roles.
func (s service) list(ctx context.Context, prefix string) ([]string, error) {
	if err := allow(ctx, access.VerbList); err != nil {
		return nil, err
	}
	r, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	return slices.Collect(r.Names(prefix)), nil
}

func (s service) UserList(ctx context.Context, _ *etcdserverpb.AuthUserListRequest) (*etcdserverpb.AuthUserListResponse, error) {
	names, err := s.list(ctx, userPrefix)
	return &etcdserverpb.AuthUserListResponse{Header: s.header(ctx), Users: names}, err
}

func (s service) UserDelete(ctx context.Context, req *etcdserverpb.AuthUserDeleteRequest) (*etcdserverpb.AuthUserDeleteResponse, error) {
	if err := allowChange(ctx, access.VerbDelete, userPrefix+req.GetName()); err != nil {
		return nil, err
	}
	header, err := s.change(ctx, func(d *draft) error { return d.removeUser(req.GetName()) })
	return &etcdserverpb.AuthUserDeleteResponse{Header: header}, err
}

func (d *draft) removeUser(name string) error {
	if d.enabled() && name == root {
		return errManagement
	}
	return d.remove(userPrefix+name, errNoUser)
}

// changeUser commits a change of one user.
func (s service) changeUser(ctx context.Context, name string, edit func(*draft, *user) error) (*etcdserverpb.ResponseHeader, error) {
	return s.change(ctx, func(d *draft) error {
		u, err := d.user(name)
		if err == nil {
			err = edit(d, u)
		}
		if err != nil {
			return err
		}
		return d.put(userPrefix+name, u)
	})
}

func (s service) UserChangePassword(ctx context.Context, req *etcdserverpb.AuthUserChangePasswordRequest) (_ *etcdserverpb.AuthUserChangePasswordResponse, err error) {
	if err := allowChange(ctx, access.VerbPut, userPrefix+req.GetName()); err != nil {
		return nil, err
	}
	var hash []byte // as in etcd, an empty password leaves the user without a valid one
	if req.GetPassword() != "" || req.GetHashedPassword() != "" {
		if hash, err = s.newHash(ctx, core.CallFrom(ctx).Selected.Tenant, req.GetPassword(), req.GetHashedPassword()); err != nil {
			return nil, err
		}
	}
	header, err := s.changeUser(ctx, req.GetName(), func(_ *draft, u *user) error {
		if u.NoPassword && hash != nil {
			return errHasNoPassword
		}
		u.Hash, u.Key = hash, newKey()
		return nil
	})
	return &etcdserverpb.AuthUserChangePasswordResponse{Header: header}, err
}

func (s service) UserGrantRole(ctx context.Context, req *etcdserverpb.AuthUserGrantRoleRequest) (*etcdserverpb.AuthUserGrantRoleResponse, error) {
	if err := allowChange(ctx, access.VerbPut, userPrefix+req.GetUser(), rolePrefix+req.GetRole()); err != nil {
		return nil, err
	}
	header, err := s.changeUser(ctx, req.GetUser(), func(d *draft, u *user) error {
		if req.GetRole() != root && !d.has(rolePrefix+req.GetRole()) {
			return errNoRole
		}
		if i, found := slices.BinarySearch(u.Roles, req.GetRole()); !found {
			u.Roles = slices.Insert(u.Roles, i, req.GetRole())
		}
		return nil
	})
	return &etcdserverpb.AuthUserGrantRoleResponse{Header: header}, err
}

// revoke removes a role, and reports whether the user had it.
func (u *user) revoke(role string) bool {
	i, found := slices.BinarySearch(u.Roles, role)
	if found {
		u.Roles = slices.Delete(u.Roles, i, i+1)
	}
	return found
}

func (s service) UserRevokeRole(ctx context.Context, req *etcdserverpb.AuthUserRevokeRoleRequest) (*etcdserverpb.AuthUserRevokeRoleResponse, error) {
	if err := allowChange(ctx, access.VerbDelete, userPrefix+req.GetName(), rolePrefix+req.GetRole()); err != nil {
		return nil, err
	}
	header, err := s.changeUser(ctx, req.GetName(), func(d *draft, u *user) error {
		if d.enabled() && req.GetName() == root && req.GetRole() == root {
			return errManagement
		}
		if !u.revoke(req.GetRole()) {
			return errRoleNotGranted
		}
		return nil
	})
	return &etcdserverpb.AuthUserRevokeRoleResponse{Header: header}, err
}
