package logins

import (
	"context"
	"iter"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// Describer completes the description of a token with what only its API knows.
type Describer func(*Realm, *rbac.Token, *pb.Token)

func (r *Realm) describe(t *rbac.Token, complete Describer) *pb.Token {
	out := &pb.Token{
		Name: t.GetLogin().GetName(), Accessor: t.Accessor, Description: t.GetDescription(),
		Created: t.GetCreated(), Expires: t.GetExpires(), Creator: t.GetCreator(),
	}
	complete(r, t, out)
	return out
}

// Describe lists the valid tokens whose aliases follow after, with those aliases. It omits unusable credentials.
func (r *Realm) Describe(after string, complete Describer) iter.Seq2[string, *pb.Token] {
	return func(yield func(string, *pb.Token) bool) {
		if !r.Exists() {
			return
		}
		now := time.Now()
		for t := range r.policy.Granted(r.prefix) {
			if r.regional && !t.IsRegional() {
				continue
			}
			if t.Alias() > after && !t.GetGrant().GetUnusable() && !Ended(r.view, t, now) && !yield(t.Alias(), r.describe(t, complete)) {
				return
			}
		}
	}
}

// Revoke removes the token with an alias or an accessor, and describes it. It returns nil if Describe lists no such
// token. The caller must have been authorized.
func (s *Service) Revoke(
	ctx context.Context, c *core.Caller, api string, in registry.NamespaceKey, id string, complete Describer,
) (revoked *pb.Token, res record.Result, err error) {
	r := s.Realm(api, in)
	if _, ok := s.Regional(r).Token(id); ok {
		r = s.Regional(r)
	}
	res, err = s.ChangeIn(ctx, c, r, func(d *Draft) error {
		revoked = nil
		if t, ok := d.Token(id); ok && !t.GetGrant().GetUnusable() {
			revoked = d.describe(t, complete)
			if api == Vault { // its secret is random, and its holder could renew it to cause conflicts
				d.DiscardToken(t)
			} else {
				d.RemoveToken(t)
			}
		}
		return nil
	})
	return revoked, res, err
}
