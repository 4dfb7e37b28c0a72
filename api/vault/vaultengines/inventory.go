package vaultengines

import (
	"context"
	"strings"

	"supercluster/region/record"
)

// KindTransitKey is the kind under which Inventory reports a transit key.
const KindTransitKey = "transit-key"

// Inventory calls visit for each mount, transit key, connection, database role and lease, with its kind and its path.
// Leases have no path, because their IDs can be used to renew them. Secrets are not included.
func (s *Space) Inventory(ctx context.Context, visit func(kind, path string)) error {
	for _, m := range s.Mounts {
		if *m != *defaultTable.Mounts[0] {
			visit("vault-mount", m.Path)
		}
	}
	rng := s.under(record.KindVaultEngine, "")
	rng.KeysOnly = true
	for rec, err := range s.records(ctx, rng) {
		if err != nil {
			return err
		}
		if IsLease(rec.Key) {
			visit("database-lease", "")
			continue
		}
		id, rest, _ := strings.Cut(strings.TrimPrefix(rec.Key.Name, "mount/"), "/")
		m := s.withID(id)
		if m == nil {
			continue
		}
		switch sort, name, _ := strings.Cut(rest, "/"); sort {
		case "key":
			visit(KindTransitKey, m.Path+"keys/"+name)
		case "connection":
			visit("database-connection", m.Path+"config/"+name)
		case "role":
			visit("database-role", m.Path+"roles/"+name)
		}
	}
	return nil
}
