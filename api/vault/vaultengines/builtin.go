package vaultengines

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
)

// Off reports whether the mount is BuiltIn, and disabled. It stays in the table, because secrets still belong to it.
func (m *Mount) Off() bool { return m.ID == builtInID && m.Disabling }

func (m *Mount) insideBuiltIn() bool { return m.Path != BuiltIn && strings.HasPrefix(m.Path, BuiltIn) }

// disableBuiltIn destroys nothing, because the secrets of the native API cannot be told from those of the mount.
func (s *Space) disableBuiltIn(ctx context.Context, m *Mount) error {
	if m.Off() {
		return nil
	}
	for _, folder := range m.Folders() {
		for secret := range s.secretsOf(m, folder, "") {
			if !isCopy(secret) {
				return fault.New(fault.Unsupported, "the mount %s cannot be disabled while it has secrets, because the native API shares them",
					BuiltIn).WithHint("destroy them first, or change the mount with `vault secrets tune`")
			}
		}
	}
	return s.markDisabling(ctx, m, true)
}

func (s *Space) enableBuiltIn(ctx context.Context, m Mount) error {
	m.ID, m.Folder, m.Description = builtInID, "", cmp.Or(m.Description, defaultTable.Mounts[0].Description)
	return s.change(ctx, nil, func(t *txn) error {
		if !s.withID(builtInID).Off() {
			return s.admit(&m)
		}
		if i := slices.IndexFunc(s.Mounts, (*Mount).insideBuiltIn); i >= 0 {
			return errPathInUse(s.Mounts[i].Path)
		}
		// As for lowering the version, rules about data/ and metadata/ would not deny the paths of native secrets.
		if m.Version == 1 || s.Holds(&m, "", "") || s.Holds(&m, m.spareFolder(), "") {
			if err := s.Author.Decide(ToAdopt(s.in, "")); err != nil {
				return err
			}
		}
		return t.setMount(builtInID, &m)
	})
}
