package transfer

import (
	"context"
	"fmt"
	"slices"

	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// A store proves that it serves a record by reading it as a client would: through its own view, and with its own keys. Every copy and
// every merge ends with that proof, and the source keeps its data until the proof has succeeded.

// maxUnreadable limits the result of Unreadable.
const maxUnreadable = 20

var (
	errMissing = fault.New(fault.Corrupt, "it is missing")
	errDiffers = fault.New(fault.Corrupt, "it differs from the original")
)

// Prove fails unless the destination now serves everything that Run has copied. The source must not have changed meanwhile.
func (c *Copy) Prove(ctx context.Context) error {
	to, err := c.To.reopen(ctx)
	if err != nil {
		return err
	}
	defer to.Close()
	for rec, err := range c.From.records(c.Kinds) {
		if err != nil {
			return err
		}
		x, err := c.From.export(ctx, rec)
		if err != nil {
			return err
		}
		if c.Adapt != nil && !c.Adapt(x) {
			continue
		}
		if c.From.isUselessToken(rec) {
			continue
		}
		if err := to.prove(ctx, x.ID, x); err != nil {
			return err
		}
	}
	return nil
}

// isUselessToken reports whether a record is a token that no client can use.
func (s *Space) isUselessToken(rec *record.Record) bool {
	if rec.Key.Kind != record.KindToken {
		return false
	}
	t := s.view.Policy().TokenAt(rec.Key)
	return t == nil || !s.view.Policy().Supported(t)
}

// Prove fails unless the store serves every record that it has. It is the proof of a replica, which has its records from the Raft log.
func (s Store) Prove(ctx context.Context) error {
	if err := s.Secrets.CatchUp(ctx); err != nil {
		return err
	}
	all, err := s.unreadable(ctx, All, func(space *Space, rec *record.Record) error {
		if space.isUselessToken(rec) {
			return nil
		}
		if err := space.compare(ctx, rec, nil); err != nil {
			return err
		}
		return space.read(ctx, rec)
	})
	if err != nil || len(all) == 0 {
		return err
	}
	return fault.New(fault.Corrupt, "%s", redact.All(all[0]))
}

// prove fails unless the receiver now serves the items of a call.
func (m *merging) prove(ctx context.Context) error {
	now, err := m.reopen(ctx)
	if err != nil {
		return err
	}
	defer now.Close()
	for _, c := range m.changes {
		if c.deletes {
			continue
		}
		if err := now.prove(ctx, c.ID, c.Item); err != nil {
			return err
		}
	}
	for _, id := range m.present {
		if err := now.prove(ctx, id, nil); err != nil {
			return err
		}
	}
	return nil
}

// reopen returns the state of the namespace with all acknowledged writes.
func (s *Space) reopen(ctx context.Context) (*Space, error) {
	if err := s.Secrets.CatchUp(ctx); err != nil {
		return nil, err
	}
	now, err := s.Open(s.in)
	if err != nil {
		return nil, err
	}
	if now.Hold != s.Hold {
		now.Close()
		return nil, fault.New(fault.Busy, "another move of namespace %q has begun", s.in.Namespace)
	}
	return now, nil
}

// prove fails unless the space serves a record. want is what it must contain, or nil if that has been compared before. In a namespace
// that is in use, a client may change the record meanwhile. The error is then a Conflict, after which the caller can try again.
func (s *Space) prove(ctx context.Context, id ID, want *Item) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	rec, err := s.get(id)
	if err != nil {
		return err
	}
	if err = s.compare(ctx, rec, want); err == nil {
		err = s.read(ctx, rec)
	}
	f, ok := fault.As(err)
	if !ok {
		return err
	}
	kind := f.Kind
	switch {
	case s.Hold == 0 && (f == errMissing || f == errDiffers || s.hasChanged(ctx, rec)):
		kind = fault.Conflict
	case kind == fault.NotFound, kind == fault.Conflict, kind == fault.Invalid: // a repetition would not help
		kind = fault.Corrupt
	}
	return fault.Wrap(kind, err, "the destination cannot serve %s: %s", redact.All(describe(id)), f.Message).
		WithHint("the source keeps its data; run `supercluster doctor` in both regions, and repair or delete that record")
}

// compare decrypts a record, which may be nil, and compares it with an item.
func (s *Space) compare(ctx context.Context, rec *record.Record, want *Item) error {
	if rec == nil || !s.owns(rec) {
		return errMissing
	}
	have, err := s.export(ctx, rec)
	if err != nil || want == nil {
		return err
	}
	updated := s.Hold == 0 && have.CreateRevision == want.CreateRevision && have.Version > want.Version
	if !updated && !have.sameContent(want) {
		return errDiffers
	}
	return nil
}

// read takes the path of a client's request, as far as that involves more than the record itself.
func (s *Space) read(ctx context.Context, rec *record.Record) error {
	policy, found := s.view.Policy(), true
	switch k := rec.Key; {
	case k.Kind == record.KindSecret:
		return s.Secrets.ReadAll(ctx, s.view, registry.RefTo(k.Kind, s.in.Tenant, s.in.Namespace, k.Name))
	case vaultengines.IsKey(k):
		return vaultengines.ReadKey(ctx, s.Secrets, s.view, s.in, rec)
	case k.Kind == record.KindToken:
		return checkToken(policy, policy.TokenAt(k))
	case k.Kind == record.KindCertificate:
		_, found = s.view.Certificate(s.in, k.Name)
	case k.Kind == record.KindSetting:
		_, found = policy.Setting(k.Name)
	}
	if !found {
		return errMissing
	}
	return nil
}

// checkToken fails if a token does not recognize its owner or its parent. If one of those is missing, it has been revoked.
func checkToken(policy *rbac.Policy, t *rbac.Token) error {
	if t == nil {
		return errMissing
	}
	g := t.GetGrant()
	if owner, exists := policy.Setting(g.GetOwner()); exists && owner.Created != g.GetOwnerCreated() {
		return fault.New(fault.Corrupt, "its login method or role is not the one that issued it")
	}
	if _, exists := policy.Token(g.GetParent()); exists && g.GetParentRegion() == "" && policy.Parent(t) == nil {
		return fault.New(fault.Corrupt, "it is older than its parent")
	}
	return nil
}

// hasChanged reports whether a write may have caused a failure of read.
func (s *Space) hasChanged(ctx context.Context, rec *record.Record) bool {
	seen := s.view.At().Data
	if rec.Key.Shard == record.ShardSystem {
		seen = s.view.At().System
	}
	now, _, _, err := s.Secrets.Region().Get(ctx, rec.Key, 0, record.LevelLocal)
	return err == nil && (now.ModifyRevision != rec.ModifyRevision || rec.ModifyRevision > seen)
}

// Unreadable reads the secrets and the transit keys that the store serves, and describes the first ones that a client cannot read.
func (s Store) Unreadable(ctx context.Context) ([]string, error) {
	kinds := func(kind record.Kind) bool { return kind == record.KindSecret || kind == record.KindVaultEngine }
	return s.unreadable(ctx, kinds, func(space *Space, rec *record.Record) error { return space.read(ctx, rec) })
}

// recordCheck fails if a space cannot serve a record.
type recordCheck func(*Space, *record.Record) error

// unreadable describes the first records of some kinds that fail a check, unless a client has changed them meanwhile.
func (s Store) unreadable(ctx context.Context, kinds func(record.Kind) bool, check recordCheck) (all []string, _ error) {
	v := s.View()
	for tenant := range v.Tenants() {
		for ns := range v.Namespaces(tenant.GetName()) {
			some, err := s.unreadableIn(ctx, registry.NamespaceOf(tenant.GetName(), ns.GetName()), kinds, check)
			if all = append(all, some...); len(all) >= maxUnreadable {
				return slices.Clip(all[:maxUnreadable]), nil
			}
			if err != nil && !fault.Is(err, fault.NotFound) { // the namespace may have been deleted
				return all, err
			}
		}
	}
	return all, nil
}

func (s Store) unreadableIn(
	ctx context.Context, in registry.NamespaceKey, kinds func(record.Kind) bool, check recordCheck,
) (all []string, _ error) {
	space, err := s.Open(in)
	if err != nil {
		return nil, err
	}
	defer space.Close()
	if space.Hold != 0 { // another store serves it
		return nil, nil
	}
	for rec, err := range space.records(kinds) {
		if err != nil {
			return all, err
		}
		failure := check(space, rec)
		if ctx.Err() != nil || len(all) == maxUnreadable {
			return all, ctx.Err()
		}
		if failure == nil || space.hasChanged(ctx, rec) {
			continue
		}
		cause := "an internal error"
		if f, ok := fault.As(failure); ok {
			cause = f.Message
		}
		kind, name := space.subject(idOf(rec.Key))
		all = append(all, fmt.Sprintf("%s %q in %s/%s cannot be read: %s", kind, name, in.Tenant, in.Namespace, cause))
	}
	return all, nil
}
