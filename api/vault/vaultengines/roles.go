package vaultengines

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// maxStatements limits the size of all statements of a role.
const maxStatements = 64 << 10

// Role describes the logins that a database mount creates for clients. Its statements can have the
// placeholders {{name}}, {{username}}, {{password}} and {{expiration}}. They are kept as the user has written
// them; see decodeStatements.
type Role struct {
	Connection string        `json:"connection"`
	Create     []string      `json:"create"`
	Renew      []string      `json:"renew,omitempty"`
	Revoke     []string      `json:"revoke,omitempty"`
	DefaultTTL time.Duration `json:"default_ttl,omitempty"`
	MaxTTL     time.Duration `json:"max_ttl,omitempty"`
	// Rollback never has to run, because a creation that fails is rolled back as a whole.
	Rollback []string `json:"rollback,omitempty"`
}

func roleName(m *Mount, name string) string { return m.prefix("role/") + name }

func (r *Role) statements() []string { return slices.Concat(r.Create, r.Renew, r.Revoke, r.Rollback) }

func (r *Role) check() error {
	create, all := strings.Join(decodeStatements(r.Create), ""), strings.Join(r.statements(), ";")
	decoded := decodeStatements(r.statements())
	switch {
	case CheckName(r.Connection) != nil:
		return fault.Field("db_name", "must be the name of a connection")
	case !strings.Contains(create, "{{name}}") && !strings.Contains(create, "{{username}}"):
		return fault.Field("creation_statements", `must create the role "{{name}}"`)
	case len(all) > maxStatements:
		return fault.Oversized("", "the statements of a role", len(all), maxStatements)
	case strings.Contains(strings.Join(decoded, ""), "\x00"):
		return fault.New(fault.Invalid, "a statement contains a NUL byte")
	case slices.ContainsFunc(decoded, looksLikeList):
		return fault.New(fault.Invalid, "a statement begins with [, but is not a JSON list of strings")
	case r.MaxTTL != 0 && r.DefaultTTL > r.MaxTTL:
		return fault.Field("default_ttl", "must not exceed max_ttl")
	}
	return nil
}

// ttls returns the default and the maximum lifetime of the role's leases.
func (r *Role) ttls(m *Mount) (usual, most time.Duration) {
	usual, most = m.TTLs()
	most = min(most, cmp.Or(r.MaxTTL, most))
	return min(cmp.Or(r.DefaultTTL, usual), most), most
}

// Role returns a role, or nil if it does not exist.
func (s *Space) Role(ctx context.Context, m *Mount, name string) (*Role, error) {
	r, _, err := read[Role](ctx, s, roleName(m, name))
	return r, err
}

// Roles lists the names of the roles of a mount.
func (s *Space) Roles(ctx context.Context, m *Mount) ([]string, error) {
	return s.names(ctx, record.KindVaultEngine, roleName(m, ""))
}

// PutRole lets edit change a role, which is empty if it is new.
func (s *Space) PutRole(ctx context.Context, m *Mount, name string, edit func(*Role)) error {
	return s.change(ctx, m, func(t *txn) error {
		r, err := watch[Role](ctx, t, roleName(m, name))
		r = cmp.Or(r, &Role{})
		edit(r)
		return cmp.Or(err, r.check(), t.put(roleName(m, name), r))
	})
}

// DeleteRole removes a role. Its leases last until they end, but cannot be renewed.
func (s *Space) DeleteRole(ctx context.Context, m *Mount, name string) error {
	r, err := s.Role(ctx, m, name)
	if err == nil && r != nil && len(r.Revoke) > 0 {
		err = s.handOverStatements(ctx, m, name, r)
	}
	if err != nil {
		return err
	}
	return s.discard(ctx, m, roleName(m, name))
}

// handOverStatements gives the revocation statements of a role to its leases that have none.
func (s *Space) handOverStatements(ctx context.Context, m *Mount, name string, r *Role) error {
	lacks := func(l *Lease) bool {
		return l != nil && l.Mount == m.ID && l.Connection == r.Connection && len(l.Revoke) == 0
	}
	for listed, err := range s.leases(ctx, m.Path+"creds/"+name+"/") {
		if err == nil && lacks(listed) {
			err = s.change(ctx, m, func(t *txn) error {
				l, err := watch[Lease](ctx, t, leasePrefix+listed.ID)
				if err != nil || !lacks(l) {
					return err
				}
				l.Revoke = r.Revoke
				return t.put(leasePrefix+l.ID, l)
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
