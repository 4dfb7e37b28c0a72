package vaultengines

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// AsFolder returns a path with one slash at its end. The empty path stays empty.
func AsFolder(path string) string {
	if path = strings.TrimSuffix(path, "/"); path == "" {
		return ""
	}
	return path + "/"
}

// ToAdopt returns the permissions that a caller needs to mount a folder that may have secrets. The
// mount lets others read, write and delete them.
func ToAdopt(in registry.NamespaceKey, folder string) (all []access.Request) {
	for _, verb := range []access.Verb{access.VerbReveal, access.VerbPut, access.VerbDelete} {
		all = append(all, access.Request{Verb: verb, Kind: record.KindSecret, Tenant: in.Tenant, Namespace: in.Namespace, Name: folder, Match: access.MatchPrefix})
	}
	return all
}

// Enable adds a mount. If adopt is set, the caller has the permissions of ToAdopt for the folder of m.
// Otherwise, Enable chooses the folder.
func (s *Space) Enable(ctx context.Context, m Mount, adopt bool) error {
	if m.ID = newID(16); adopt && m.Type != KV {
		return fault.Field("folder", "does not apply to the type %s", m.Type)
	}
	if err := m.check(); err != nil {
		return err
	}
	if m.Path == BuiltIn && m.Type == KV && !adopt {
		return s.enableBuiltIn(ctx, m)
	}
	err := s.change(ctx, nil, func(t *txn) error {
		if !adopt && m.hasSecrets() {
			s.chooseFolder(&m)
		}
		if err := cmp.Or(m.check(), s.admit(&m)); err != nil {
			return err
		}
		return cmp.Or(s.mayServe(&m), t.setMount(m.ID, &m))
	})
	if err != nil || m.Folder == "" {
		return err
	}
	folder := m.Folder
	if m.Displaced() { // it takes what was imported from its path
		folder = m.Path
	}
	return withConsequence(s.RecordMounts(ctx, folder),
		"the mount is enabled, but the copies of some secrets learn that only with their next write")
}

// Tune changes the settings of a mount.
func (s *Space) Tune(ctx context.Context, m *Mount, edit func(*Mount) error) error {
	return s.change(ctx, m, func(t *txn) error {
		old := s.withID(m.ID)
		next := *old
		if err := edit(&next); err != nil || next == *old {
			return err
		}
		return cmp.Or(next.check(), t.setMount(m.ID, &next))
	})
}

// Disable drops the logins of a mount, and removes it with the data that was written through it. If a
// login cannot be dropped, the mount stays enabled, but its leases have ended. After another failure it serves nothing, and
// Disable can be repeated.
func (s *Space) Disable(ctx context.Context, m *Mount, others Others) error {
	if m.ID == builtInID {
		return s.disableBuiltIn(ctx, m)
	}
	if others == RejectOthers {
		if err := s.rejectOthers(ctx, m); err != nil {
			return err
		}
	}
	if err := s.markDisabling(ctx, m, true); err != nil {
		return err
	}
	if err := s.dropLogins(ctx, m); err != nil {
		return cmp.Or(s.markDisabling(context.WithoutCancel(ctx), m, m.Disabling), err)
	}
	if err := cmp.Or(
		s.destroySecrets(ctx, m, others), s.removeAll(ctx, s.under(record.KindVaultEngine, m.prefix(""))),
		s.removeAll(ctx, s.under(record.KindSecretValue, materialPrefix(m))),
	); err != nil {
		return err
	}
	return s.change(ctx, nil, func(t *txn) error { return t.setMount(m.ID, nil) })
}

// dropLogins revokes the leases of a mount, and then deletes its static roles.
func (s *Space) dropLogins(ctx context.Context, m *Mount) error {
	if m.Type != Database {
		return nil
	}
	if err := s.RevokePrefix(ctx, m.Path, Wait); err != nil {
		return withConsequence(err, "the mount stays enabled, but its leases have ended, and their logins are dropped as soon as possible")
	}
	names, err := s.StaticRoles(ctx, m)
	for _, name := range names {
		if err == nil && s.ownStaticSecret(m, name) != nil {
			err = s.DeleteStaticRole(ctx, m, name)
		}
	}
	return withConsequence(err, "the mount stays enabled, but its leases have ended, and other static roles may have been deleted")
}

// withConsequence adds to an error what the failed request has left behind. err may be nil.
func withConsequence(err error, format string, args ...any) error {
	if e, ok := fault.As(err); ok {
		return fault.New(e.Kind, "%s; %s", e.Text(), fmt.Sprintf(format, args...))
	}
	return err
}

func (s *Space) markDisabling(ctx context.Context, m *Mount, disabling bool) error {
	return s.change(ctx, nil, func(t *txn) error {
		current := s.withID(m.ID)
		if current == nil {
			return fault.New(fault.Invalid, "the mount %q has been disabled", m.Path)
		}
		next := *current
		next.Disabling = disabling
		return t.setMount(m.ID, &next)
	})
}

func (s *Space) removeAll(ctx context.Context, rng record.Range) error {
	for {
		first := rng
		first.Limit, first.KeysOnly = 1, true
		page, _, err := s.region().Range(ctx, first, 0, record.LevelLocal)
		if err != nil || len(page.Records) == 0 {
			return err
		}
		if err := s.change(ctx, nil, func(t *txn) error {
			t.Then = append(t.Then, record.TxnOp{Type: record.TxnDeleteRange, Range: rng})
			return nil
		}); err != nil {
			return err
		}
	}
}
