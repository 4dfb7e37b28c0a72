package etcdauth

import (
	"context"
	"errors"
	"iter"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/inventory"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Inventory returns the users for the native API. Revoking a user, as NAME or user/NAME, deletes it.
func (a *Authenticator) Inventory() inventory.Source { return source{a} }

type source struct{ *Authenticator }

func (source) ToList() inventory.Needs {
	return inventory.Needs{
		{Verb: access.VerbList, Kind: access.KindEtcdUser},
		{Verb: access.VerbGet, Kind: access.KindEtcdUser, Name: userPrefix, Match: access.MatchPrefix},
	}
}

func (source) ToRevoke(name string) inventory.Needs {
	return inventory.Needs{{Verb: access.VerbDelete, Kind: access.KindEtcdUser, Name: userPrefix + strings.TrimPrefix(name, userPrefix)}}
}

func (s source) Credentials(in registry.NamespaceKey, after string) iter.Seq2[string, *pb.Token] {
	return func(yield func(string, *pb.Token) bool) {
		r, _ := s.current(in) // without its store, it has no users
		for name := range r.Names(userPrefix) {
			if name > after && !yield(name, r.describe(name)) {
				return
			}
		}
	}
}

func (r *realm) describe(name string) *pb.Token {
	out := &pb.Token{Name: name, Description: "user"}
	if u, err := r.user(name); err == nil { // a damaged user can still be deleted
		out.Policies = u.Roles
		if len(u.Hash) == 0 {
			out.Description = "user without a password"
		}
	}
	if !r.enabled() {
		out.Description += "; authentication is disabled"
	}
	return out
}

func (s source) Revoke(ctx context.Context, c *core.Caller, in registry.NamespaceKey, name string) (*pb.Token, record.Result, error) {
	if missing, lacks := c.Principal.Lacks(rootRules, in.Tenant, in.Namespace); lacks {
		if err := c.Decide(missing); err != nil {
			return nil, record.Result{}, err
		}
	}
	name = strings.TrimPrefix(name, userPrefix)
	var deleted *pb.Token
	res, err := s.commit(ctx, c, in, s.cfg.Native, func(d *draft) error {
		deleted = d.describe(name)
		return d.removeUser(name)
	})
	switch {
	case errors.Is(err, errNoUser):
		return nil, res, nil
	case errors.Is(err, errManagement):
		return nil, res, fault.New(fault.Invalid, "the etcd user root cannot be deleted while authentication is enabled").
			WithHint("`etcdctl user passwd root` ends its tokens and replaces its password")
	}
	return deleted, res, err
}

func (source) Objects(context.Context, inventory.Query) ([]*pb.AccessObject, error) { return nil, nil }
