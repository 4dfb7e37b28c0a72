package etcdauth

import (
	"context"

	"go.etcd.io/etcd/api/v3/authpb"

	"supercluster/api/core"
	"supercluster/api/etcd/snapshotfile"
	"supercluster/internal/base/fault"
)

// Export adds the users and roles of the caller's namespace to a snapshot, and whether authentication is enabled. The
// users have the hashes of their passwords, so it adds nothing for a caller who lacks a permission of root. While
// authentication is enabled it denies that caller, whose snapshot would restore as an open etcd.
func (a *Authenticator) Export(ctx context.Context, file *snapshotfile.File) error {
	c := core.CallFrom(ctx)
	r, err := a.latest(ctx, c.Selected)
	if err != nil {
		return err
	}
	if _, lacks := c.Principal.Lacks(rootRules, c.Selected.Tenant, c.Selected.Namespace); lacks {
		if !r.enabled() {
			return nil
		}
		return fault.Deny(c.Principal.Name, "a snapshot has the users, so it requires the permissions of root").
			WithHint("save it as the etcd user root")
	}
	for name := range r.Names(userPrefix) {
		u, err := r.user(name)
		if err == nil {
			options := &authpb.UserAddOptions{NoPassword: u.NoPassword}
			err = file.AddUser(&authpb.User{Name: []byte(name), Password: u.Hash, Roles: u.Roles, Options: options})
		}
		if err != nil && !fault.Is(err, fault.Corrupt) { // a damaged record grants nothing here either
			return err
		}
	}
	for name := range r.Names(rolePrefix) {
		stored, err := r.role(name)
		if err == nil {
			out := &authpb.Role{Name: []byte(name)}
			for _, p := range stored.Permissions {
				out.KeyPermission = append(out.KeyPermission, &authpb.Permission{PermType: p.Type, Key: p.Key, RangeEnd: p.End})
			}
			err = file.AddRole(out)
		}
		if err != nil && !fault.Is(err, fault.Corrupt) {
			return err
		}
	}
	if !r.enabled() {
		return nil
	}
	return file.EnableAuthentication()
}
