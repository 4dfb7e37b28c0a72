package etcdauth

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"supercluster/registry/access"
)

func (s service) RoleAdd(ctx context.Context, req *etcdserverpb.AuthRoleAddRequest) (*etcdserverpb.AuthRoleAddResponse, error) {
	if err := cmp.Or(allowChange(ctx, access.VerbPut, rolePrefix+req.GetName()), checkName(req.GetName(), errEmptyRole)); err != nil {
		return nil, err
	}
	header, err := s.change(ctx, func(d *draft) error { return d.create(rolePrefix, req.GetName(), &role{}, MaxRoles, errRoleExists) })
	return &etcdserverpb.AuthRoleAddResponse{Header: header}, err
}

// holds reports whether the caller is an etcd user with a role.
func holds(ctx context.Context, r *realm, role string) bool {
	name, isUser := self(ctx, r)
	if !isUser {
		return false
	}
	u, err := r.user(name)
	return err == nil && slices.Contains(u.Roles, role)
}

func (s service) RoleGet(ctx context.Context, req *etcdserverpb.AuthRoleGetRequest) (*etcdserverpb.AuthRoleGetResponse, error) {
	r, err := s.read(ctx)
	if !holds(ctx, &r, req.GetRole()) {
		err = cmp.Or(allow(ctx, access.VerbGet, rolePrefix+req.GetRole()), err)
	}
	if err != nil {
		return nil, err
	}
	stored, err := r.role(req.GetRole())
	if err != nil {
		return nil, err
	}
	if req.GetRole() == root {
		stored.Permissions = []permission{{Type: authpb.Permission_READWRITE, End: []byte{0}}}
	}
	resp := &etcdserverpb.AuthRoleGetResponse{Header: s.header(ctx)}
	for _, p := range stored.Permissions {
		resp.Perm = append(resp.Perm, &authpb.Permission{PermType: p.Type, Key: p.Key, RangeEnd: p.End})
	}
	return resp, nil
}

func (s service) RoleList(ctx context.Context, _ *etcdserverpb.AuthRoleListRequest) (*etcdserverpb.AuthRoleListResponse, error) {
	names, err := s.list(ctx, rolePrefix)
	return &etcdserverpb.AuthRoleListResponse{Header: s.header(ctx), Roles: names}, err
}

func (s service) RoleDelete(ctx context.Context, req *etcdserverpb.AuthRoleDeleteRequest) (*etcdserverpb.AuthRoleDeleteResponse, error) {
	if err := allowChange(ctx, access.VerbDelete, rolePrefix+req.GetRole()); err != nil {
		return nil, err
	}
	header, err := s.change(ctx, func(d *draft) error {
		if d.enabled() && req.GetRole() == root {
			return errManagement
		}
		for name := range d.Names(userPrefix) {
			if u, err := d.user(name); err == nil && u.revoke(req.GetRole()) {
				if err := d.put(userPrefix+name, u); err != nil {
					return err
				}
			}
		}
		return d.remove(rolePrefix+req.GetRole(), errNoRole)
	})
	return &etcdserverpb.AuthRoleDeleteResponse{Header: header}, err
}

// changeRole commits a change of one permission. edit receives its position, and whether the role has it.
func (s service) changeRole(ctx context.Context, name string, p permission, edit func(r *role, i int, found bool) error) (*etcdserverpb.ResponseHeader, error) {
	return s.change(ctx, func(d *draft) error {
		r, err := d.role(name)
		if err != nil {
			return err
		}
		i, found := slices.BinarySearchFunc(r.Permissions, p, func(a, b permission) int {
			return cmp.Or(bytes.Compare(a.Key, b.Key), bytes.Compare(a.End, b.End))
		})
		if err := edit(r, i, found); err != nil {
			return err
		}
		return d.put(rolePrefix+name, r)
	})
}

func (p *permission) valid() bool {
	r := p.keyRange()
	return len(p.Key) > 0 && len(r.Verbs) > 0 && (r.To == "" || r.To > string(p.Key))
}

func (s service) RoleGrantPermission(ctx context.Context, req *etcdserverpb.AuthRoleGrantPermissionRequest) (*etcdserverpb.AuthRoleGrantPermissionResponse, error) {
	p := permission{req.GetPerm().GetPermType(), req.GetPerm().GetKey(), req.GetPerm().GetRangeEnd()}
	switch err := allowChange(ctx, access.VerbPut, rolePrefix+req.GetName()); {
	case err != nil:
		return nil, err
	case req.GetPerm() == nil:
		return nil, errNoPermission
	case !p.valid():
		return nil, errManagement
	}
	header, err := s.changeRole(ctx, req.GetName(), p, func(r *role, i int, found bool) error {
		if found {
			r.Permissions[i] = p
		} else {
			r.Permissions = slices.Insert(r.Permissions, i, p)
		}
		return nil
	})
	return &etcdserverpb.AuthRoleGrantPermissionResponse{Header: header}, err
}

func (s service) RoleRevokePermission(ctx context.Context, req *etcdserverpb.AuthRoleRevokePermissionRequest) (*etcdserverpb.AuthRoleRevokePermissionResponse, error) {
	if err := allowChange(ctx, access.VerbDelete, rolePrefix+req.GetRole()); err != nil {
		return nil, err
	}
	header, err := s.changeRole(ctx, req.GetRole(), permission{Key: req.GetKey(), End: req.GetRangeEnd()}, func(r *role, i int, found bool) error {
		if !found {
			return errNotGranted
		}
		r.Permissions = slices.Delete(r.Permissions, i, i+1)
		return nil
	})
	return &etcdserverpb.AuthRoleRevokePermissionResponse{Header: header}, err
}
