package logins

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
	"supercluster/secrets/envelope"
)

// Limits of a realm, without its tokens.
const (
	MaxObjects = 10_000
	MaxBytes   = 16 << 20
)

// maxAttempts bounds how often a change is built again. Each conflict means that another change has succeeded.
const maxAttempts = 100

// errUnchanged abandons a change that has no writes.
var errUnchanged = errors.New("nothing to change")

var errMoving = fault.Wrap(fault.Unavailable, record.ErrHeld, "the data of the namespace is moving to another store; try again")

// Draft collects the writes of one change. Its Realm does not show them.
type Draft struct {
	*Realm
	author  string
	secrets *envelope.Key
	usage   *tenantUsage
	txn     *record.Txn
	// writes has the position in the transaction of the write to each record.
	writes map[string]int
	// exclusive is set if the change conflicts with every concurrent one.
	exclusive bool
	state     []byte
	// discards is set if the change deletes a record that may be gone by then.
	discards bool
	// added and growth are the changes of the number and the size of the objects.
	added, growth int
	tokens        core.TokenChange
	checkToken    TokenCheck
}

// TokenCheck can reject a valid credential for a time, as a restored region does.
type TokenCheck = func(*rbac.Policy, *rbac.Token) error

// CheckUsable fails if a credential cannot be exchanged for a token yet.
func (d *Draft) CheckUsable(t *rbac.Token) error {
	if d.checkToken == nil {
		return nil
	}
	return d.checkToken(d.policy, t)
}

// Change commits the writes of build, which it calls again if the realm changes concurrently. The caller
// must have been authorized. When Change returns, the view of this node shows the result.
func (s *Service) Change(
	ctx context.Context, c *core.Caller, api string, in registry.NamespaceKey, build func(*Draft) error,
) (res record.Result, err error) {
	err = core.WhileMoving(ctx, func() error {
		r := s.Realm(api, in)
		if err = r.err; err == nil {
			res, err = s.change(ctx, c, r, build)
		}
		return err
	})
	return res, err
}

// ChangeIn is Change for a realm that may come from Regional or GrantOf.
func (s *Service) ChangeIn(ctx context.Context, c *core.Caller, r *Realm, build func(*Draft) error) (record.Result, error) {
	if r.regional {
		return s.change(ctx, c, r, build)
	}
	return s.Change(ctx, c, r.API, r.Name, build)
}

func (s *Service) change(ctx context.Context, c *core.Caller, r *Realm, build func(*Draft) error) (record.Result, error) {
	return Commit(ctx, c, r.store, func(v *registry.View, d *Draft) error {
		d.Realm = s.realmOf(r.store, v, r.API, r.Name)
		d.author, d.secrets, d.regional = c.Principal.Name, r.store.Secrets(), r.regional
		if v.Hold(r.Name) != 0 && !r.regional {
			return errMoving // the view may lack what the other store has
		}
		if err := d.check(); err != nil {
			return err
		}
		d.usage = s.usageOf(d.Realm)
		if r.store == s.cfg.Core {
			d.checkToken = s.cfg.CheckToken
		}
		if err := build(d); err != nil {
			return err
		}
		return d.checkLimits()
	})
}

// Commit is Change for a store, without the limits and checks of a Service. build must first set the Realm of the draft from the view.
func Commit(ctx context.Context, c *core.Caller, store *core.Core, build func(*registry.View, *Draft) error) (record.Result, error) {
	var res record.Result
	var err error
	d := &Draft{}
	for range maxAttempts {
		res, err = store.Grants.Change(ctx, c, nil, func(v *registry.View, txn *record.Txn) error {
			d = &Draft{txn: txn, writes: map[string]int{}}
			if err := build(v, d); err != nil {
				return err
			}
			return d.finish()
		})
		if errors.Is(err, errUnchanged) {
			return record.Result{}, nil
		}
		if gone := d.discards && fault.Is(err, fault.NotFound); !gone && !fault.Is(err, fault.Conflict) {
			break
		}
	}
	if err == nil && (d.discards || d.exclusive) {
		store.Spread(ctx, res)
		if d.regional {
			store.Revoked(ctx)
		}
	}
	if err == nil && len(d.tokens.Notes) > 0 {
		d.tokens.Tenant, d.tokens.Namespace = d.Name.Tenant, d.Name.Namespace
		c.Tokens = &d.tokens
	}
	return res, err
}

func (d *Draft) checkLimits() error {
	if d.added <= 0 && d.growth <= 0 {
		return nil
	}
	objects, size := d.added, d.growth
	for s := range d.policy.Settings(d.prefix) {
		objects, size = objects+1, size+len(s.Value)
	}
	if objects > MaxObjects || size > MaxBytes {
		return fault.New(fault.Exhausted, "a namespace can have at most %d policies, login methods and roles, of %s in total",
			MaxObjects, fault.Size(MaxBytes))
	}
	return d.reserveObjects()
}

// finish makes the transaction fail if a change of an object has come between.
func (d *Draft) finish() error {
	if len(d.txn.Then) == 0 && d.state == nil {
		return errUnchanged
	}
	key := rbac.SettingKey(d.prefix + StateName)
	if rbac.Require(d.txn, key, d.Revision()); d.exclusive {
		d.txn.Then = append(d.txn.Then, record.TxnOp{Type: record.TxnPut, Key: key, Value: d.state})
	}
	return nil
}

// SetState stores a value in the state record, which is otherwise empty. The change is then committed even if it has no other write.
func (d *Draft) SetState(value []byte) { d.state, d.exclusive = value, true }

// CanKeepSecrets reports whether the store has a key for Spec.KeepSecret.
func (d *Draft) CanKeepSecrets() bool {
	key, err := d.secrets.Resolve("")
	return key != nil && err == nil
}

// Exclusive makes a change that writes only tokens conflict with concurrent ones, as a change of an object does.
func (d *Draft) Exclusive() { d.exclusive = true }

// write replaces an earlier write to the same record, because a transaction can have only one.
func (d *Draft) write(op record.TxnOp) {
	if i, ok := d.writes[op.Key.Name]; ok {
		d.txn.Then[i] = op
		return
	}
	d.writes[op.Key.Name], d.txn.Then = len(d.txn.Then), append(d.txn.Then, op)
}

// Put stores an object as JSON.
func (d *Draft) Put(name string, v any) error {
	value, err := json.Marshal(v)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode %q", name)
	}
	d.PutBytes(name, value)
	return nil
}

// PutBytes stores an object that is already encoded.
func (d *Draft) PutBytes(name string, value []byte) {
	old, exists := d.Get(name)
	if d.growth, d.exclusive = d.growth+len(value)-len(old.Value), true; !exists {
		d.added++
	}
	d.write(record.TxnOp{Type: record.TxnPut, Key: rbac.SettingKey(d.prefix + name), Value: value})
}

// Remove deletes an object and its secret, if they exist. The tokens that it owns end.
func (d *Draft) Remove(name string) {
	d.RemoveObject(name)
	d.RemoveObject(rbac.SealedPrefix + name)
}

// RemoveObject deletes an object that has no secret, if it exists.
func (d *Draft) RemoveObject(name string) {
	if old, exists := d.Get(name); exists {
		d.added, d.growth, d.exclusive = d.added-1, d.growth-len(old.Value), true
		d.write(record.TxnOp{Type: record.TxnDelete, Key: rbac.SettingKey(d.prefix + name)})
	}
}

// Spec describes a token to issue.
type Spec struct {
	// Name identifies the token in logs, after TENANT/API:.
	Name string
	// Identity, if set, replaces the identity that Name would give.
	Identity    *pb.Identity
	Description string
	// Expires is zero for a token that does not expire.
	Expires time.Time
	// Owner, if set, is an existing object with which the token ends.
	Owner string
	// KeepSecret stores the token encrypted, for SecretOf.
	KeepSecret bool
	// Grant needs neither an API, a namespace nor an owner.
	Grant *pb.StoredGrant
}

// Identity returns the identity of the tokens with a name.
func (r *Realm) Identity(name string) *pb.Identity {
	return &pb.Identity{Name: r.Name.Tenant + "/" + r.API + ":" + name, Tenant: r.Name.Tenant}
}

// AddToken creates a token. The result has no revisions.
func (d *Draft) AddToken(secret string, spec Spec) (_ *rbac.Token, err error) {
	g := proto.CloneOf(cmp.Or(spec.Grant, &pb.StoredGrant{}))
	g.Api, g.NamespaceId = d.API, d.namespace
	if spec.Owner != "" {
		owner, exists := d.Get(spec.Owner)
		if !exists {
			return nil, fault.New(fault.NotFound, "there is no %q", spec.Owner)
		}
		g.Owner, g.OwnerCreated = owner.Name, owner.Created
	}
	if _, taken := d.Token(g.GetAlias()); taken {
		return nil, fault.New(fault.Exists, "the accessor is already in use")
	}
	t := &rbac.Token{Accessor: rbac.AccessorFor(secret)}
	if spec.KeepSecret {
		if g.Sealed, err = rbac.Seal(d.secrets, t.RecordKey(), []byte(secret), random); err != nil {
			return nil, err
		}
	}
	stored := &pb.StoredToken{
		TenantId: d.tenant, Login: cmp.Or(spec.Identity, d.Identity(spec.Name)), Description: spec.Description,
		Created: timestamppb.Now(), Creator: d.author, Grant: g,
	}
	if !spec.Expires.IsZero() {
		stored.Expires = timestamppb.New(spec.Expires)
	}
	if err := d.reserveTokens(proto.Size(stored)); err != nil {
		return nil, err
	}
	d.tokens.Issued = t.Accessor
	d.note("issued", t.Accessor, g)
	if old, ok := d.policy.Token(t.Accessor); ok && old.GetTenantId() == d.tenant && old.GetGrant() != nil && Ended(d.view, old, time.Now()) {
		// The secret of a token that has ended can be used again, also before the sweep.
		hash := rbac.Hash(secret)
		stored.Hash = hash[:]
		t.StoredToken, t.Revision = stored, old.Revision
		return t, rbac.PutGranted(d.txn, t)
	}
	return d.policy.AddGranted(d.txn, secret, stored)
}

// ReplaceToken stores a changed copy of a token of the draft's view.
func (d *Draft) ReplaceToken(t *rbac.Token, change func(*pb.StoredToken)) (*rbac.Token, error) {
	next := *t
	next.StoredToken = proto.CloneOf(t.StoredToken)
	change(next.StoredToken)
	if d.API != Vault { // there, only lifetimes and counters change, which must also work at the limit
		if err := d.reserveTokens(proto.Size(next.StoredToken) - proto.Size(t.StoredToken)); err != nil {
			return nil, err
		}
	}
	return &next, rbac.PutGranted(d.txn, &next)
}

// Require makes the change depend on a token of the draft's view.
func (d *Draft) Require(t *rbac.Token) { rbac.Require(d.txn, t.RecordKey(), t.Revision) }

// RemoveToken revokes a token of the draft's view. Its descendants end with it, and the sweep removes their records.
func (d *Draft) RemoveToken(t *rbac.Token) {
	d.Require(t)
	d.DiscardToken(t)
}

// DiscardToken is RemoveToken for a token with a random secret, whose record no other token can take. It does not
// conflict with concurrent changes of the token, so the holder cannot delay it by using or renewing the token.
func (d *Draft) DiscardToken(t *rbac.Token) {
	d.discards = true
	d.note("revoked", t.Accessor, t.GetGrant())
	d.write(record.TxnOp{Type: record.TxnDelete, Key: t.RecordKey()})
}

// note tells the audit log about a token, with the accessor that `supercluster token revoke` takes.
func (d *Draft) note(verb, accessor string, g *pb.StoredGrant) {
	text := verb + " the token " + accessor
	if g.GetUnusable() {
		text = verb + " the secret ID " + accessor
	} else if g.GetAlias() != "" {
		text += " (AccessorID " + g.GetAlias() + ")"
	}
	d.tokens.Notes = append(d.tokens.Notes, text)
}
