package vaultengines

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"iter"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/secrets/rotation"
)

const (
	leasePrefix = "lease/"
	// passwordMargin is the time by which a password outlasts its lease, because clocks differ.
	passwordMargin = 5 * time.Second
)

// Lease is the lifetime of a login that a database mount has created.
type Lease struct {
	// ID is MOUNT/creds/ROLE/RANDOM.
	ID         string `json:"id"`
	Mount      string `json:"mount"`
	Connection string `json:"connection"`
	Role       string `json:"role"`
	User       string `json:"user"`
	// Renew and Revoke are the statements of the role when the lease was issued. Stored leases can lack them.
	Renew  []string `json:"renew,omitempty"`
	Revoke []string `json:"revoke,omitempty"`

	Issued  time.Time `json:"issued"`
	Renewed time.Time `json:"renewed,omitzero"`
	Expires time.Time `json:"expires"`
	// Ended is set once the login must be dropped. Setting it shortens the record, so no quota prevents that.
	Ended  bool   `json:"ended"`
	Holder Holder `json:"holder"`
}

// IsLease reports whether a record is a Lease.
func IsLease(key record.Key) bool {
	return key.Kind == record.KindVaultEngine && strings.HasPrefix(key.Name, leasePrefix)
}

// Holder is the credential with which a lease ends.
type Holder struct {
	// Accessor is that of a token. Origin and Tenant identify a token of another region.
	Accessor string `json:"accessor,omitempty"`
	Origin   string `json:"origin,omitempty"`
	Tenant   string `json:"tenant,omitempty"`
	// Region is set if the token is in another store. It has the form of StoredGrant.parent_region.
	Region string `json:"region,omitempty"`
	// Until is the expiry of a credential that cannot be renewed, such as a JWT or a batch token.
	Until time.Time `json:"until,omitzero"`
}

func holderOf(p *access.Principal) Holder {
	h := Holder{Accessor: p.Credential.Accessor, Origin: p.Identity.GetShared().GetOrigin(), Tenant: p.Identity.GetTenant()}
	if h.Accessor == "" && p.Credential.Expires != 0 {
		h.Until = time.Unix(0, p.Credential.Expires)
	}
	return h
}

// over reports whether a lease has been revoked, has expired, or has lost its token.
func (l *Lease) over(v *registry.View, now time.Time) bool {
	if l.Ended || !now.Before(l.Expires) {
		return true
	}
	if l.Holder.Accessor == "" {
		return false
	}
	if l.Holder.Region != "" && !v.Policy().IsOrigin(l.Holder.Region) {
		token, adopted := v.Policy().AdoptedHere(l.Holder.Shared())
		return adopted && (token == nil || token.Expired(now))
	}
	token := l.Holder.Token(v.Policy())
	return token == nil || v.Policy().Ended(token, now)
}

// Shared identifies the token of a holder if that is a shared one, and is nil otherwise.
func (h *Holder) Shared() *pb.SharedToken {
	if h.Origin == "" {
		return nil
	}
	return &pb.SharedToken{Origin: h.Origin, Accessor: h.Accessor}
}

// Token returns the token of a holder, or nil.
func (h *Holder) Token(all *rbac.Policy) *rbac.Token {
	var id *pb.Identity
	if h.Origin != "" {
		id = &pb.Identity{Tenant: h.Tenant, Shared: &pb.SharedToken{Origin: h.Origin}}
	}
	if token, ok := all.TokenOf(id, h.Accessor); ok {
		return token
	}
	return nil
}

// EditHolders changes the holders of the leases that have not ended. edit reports whether it has changed one, and ends its
// lease by setting Until.
func (s *Space) EditHolders(ctx context.Context, edit func(*Holder) bool) error {
	for l, err := range s.leases(ctx, "") {
		if err == nil && !l.Ended && edit(&l.Holder) {
			err = s.change(ctx, nil, func(t *txn) error {
				l, err := watch[Lease](ctx, t, leasePrefix+l.ID)
				if l == nil || err != nil || !edit(&l.Holder) {
					return err
				}
				l.Ended = l.Ended || !l.Holder.Until.IsZero() && l.Holder.Until.Before(time.Now())
				return t.put(leasePrefix+l.ID, l)
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// extend makes a lease expire after ttl, or as late as its limits allow.
func (l *Lease) extend(now time.Time, ttl, most time.Duration) {
	l.Expires = now.Add(min(ttl, l.Issued.Add(most).Sub(now)))
	if until := l.Holder.Until; !until.IsZero() && until.Before(l.Expires) {
		l.Expires = until
	}
}

// statements returns the SQL that renews and revokes a lease, whose role r is nil if it has been deleted. As in Vault, the
// present statements of the role apply, so that a mistake can be corrected. Those for another connection do not.
func (l *Lease) statements(r *Role) (renew, revoke []string) {
	if r == nil || r.Connection != l.Connection && len(l.Renew)+len(l.Revoke) > 0 {
		return decodeStatements(l.Renew), decodeStatements(l.Revoke)
	}
	return decodeStatements(r.Renew), decodeStatements(r.Revoke)
}

// login describes the login of a lease. An admin that has statements to renew it may be unable to set its expiry.
func (l *Lease) login(r *Role) rotation.Login {
	renew, _ := l.statements(r)
	return rotation.Login{Name: l.User, Expires: l.Expires.Add(passwordMargin), MustExpire: len(renew) == 0}
}

var notInLogin = lazy.Regexp(`[^a-zA-Z0-9_-]`)

// loginName has at most 63 bytes, none of which needs escaping in a statement.
func loginName(caller, role string, now time.Time) string {
	caller = caller[strings.LastIndexAny(caller, ":/")+1:]
	return fmt.Sprintf("v-%.8s-%.16s-%s-%d", notInLogin().ReplaceAllString(caller, ""),
		notInLogin().ReplaceAllString(role, ""), newID(20), now.Unix())
}

// Issue creates a login for a role. It returns its lease and its password. deadline is the latest end of the caller's token, or zero.
func (s *Space) Issue(ctx context.Context, m *Mount, role string, caller *access.Principal, deadline time.Time) (*Lease, string, error) {
	r, err := s.Role(ctx, m, role)
	if r == nil || err != nil {
		return nil, "", cmp.Or(err, errNoRole(role))
	}
	c, err := s.connectionFor(ctx, m, r.Connection, role)
	if err != nil {
		return nil, "", err
	}
	l := &Lease{ID: m.Path + "creds/" + role + "/" + newID(24), Mount: m.ID, Connection: r.Connection, Role: role, Holder: holderOf(caller)}
	if l.Holder.Accessor != "" && l.Holder.Token(s.view().Policy()) == nil {
		l.Holder.Region = s.Author.Origin
	}
	l.Renew, l.Revoke = r.Renew, r.Revoke
	password, stored := rand.Text(), false
	l.Holder.Until = cmp.Or(deadline, l.Holder.Until)
	err = s.withSession(ctx, m, r.Connection, func(session *rotation.Session) error {
		usual, most := r.ttls(m)
		l.Issued = time.Now()
		l.User = loginName(caller.Name, role, l.Issued)
		l.extend(l.Issued, usual, most)
		login := l.login(r)
		login.Password, login.HashPassword = password, c.HashPasswords
		return session.CreateLogin(ctx, login, decodeStatements(r.Create), func() error {
			stored = true // even an error may leave the record
			return s.change(ctx, m, func(t *txn) error {
				if current, err := watch[Connection](ctx, t, connectionName(m, r.Connection)); current == nil || err != nil {
					return cmp.Or[error](err, fault.New(fault.Conflict, "the connection %q has been deleted", r.Connection))
				}
				return t.put(leasePrefix+l.ID, l)
			})
		})
	})
	if err != nil && stored { // the commit may have succeeded, so the leader has to look
		_, _ = s.end(context.WithoutCancel(ctx), l.ID, always) // otherwise the lease ends when it expires
	}
	return l, password, err
}

// Lease returns a lease, or nil if it does not exist or its login has been dropped.
func (s *Space) Lease(ctx context.Context, id string) (*Lease, error) {
	l, _, err := read[Lease](ctx, s, leasePrefix+id)
	return l, err
}

// LeaseIDs lists the rest of the IDs that have a prefix.
func (s *Space) LeaseIDs(ctx context.Context, prefix string) ([]string, error) {
	return s.names(ctx, record.KindVaultEngine, leasePrefix+prefix)
}

func (s *Space) leases(ctx context.Context, prefix string) iter.Seq2[*Lease, error] {
	return func(yield func(*Lease, error) bool) {
		for rec, err := range s.records(ctx, s.under(record.KindVaultEngine, leasePrefix+prefix)) {
			l := &Lease{}
			if err == nil {
				err = decode(rec, l)
			}
			if !yield(l, err) {
				return
			}
		}
	}
}

// Renew makes a lease expire after increment, or after the default lifetime if that is 0. capped reports
// that it expires earlier, because it reaches its maximum lifetime.
func (s *Space) Renew(ctx context.Context, id string, increment time.Duration) (l *Lease, capped bool, err error) {
	err = s.change(ctx, nil, func(t *txn) (err error) {
		now := time.Now()
		if l, err = watch[Lease](ctx, t, leasePrefix+id); err != nil {
			return err
		}
		const notFound = "lease not found" // clients match this text
		if l == nil || s.withID(l.Mount) == nil {
			return fault.New(fault.Invalid, notFound)
		}
		if l.over(s.view(), now) {
			return fault.New(fault.Invalid, notFound).WithHint("it has expired or was revoked, and its login is waiting to be dropped; request new credentials")
		}
		m := s.withID(l.Mount)
		r, err := s.Role(ctx, m, l.Role)
		if r == nil || err != nil {
			return cmp.Or(err, errNoRole(l.Role))
		}
		usual, most := r.ttls(m)
		ttl := cmp.Or(increment, usual)
		l.extend(now, ttl, most)
		l.Renewed, capped = now, l.Expires.Before(now.Add(ttl))
		if !l.Expires.After(now) {
			return fault.New(fault.Invalid, "the lease is past its maximum lifetime")
		}
		statements, _ := l.statements(r)
		if err := s.withSession(ctx, m, l.Connection, func(session *rotation.Session) error {
			return session.RenewLogin(ctx, l.login(r), statements)
		}); err != nil {
			return err
		}
		return t.put(leasePrefix+id, l)
	})
	return l, capped, err
}
