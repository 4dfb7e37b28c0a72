package keyring

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// IsGroupRoots reports whether a record has the root keys of a group, which package federation/group writes.
func IsGroupRoots(k record.Key) bool {
	return k == record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: "root-keys"}
}

// CheckGroupRoots fails unless the keys decrypt a copy of a root key that a member of the group has stored in that record.
// Any keys pass if there is no copy.
func (k *Keys) CheckGroupRoots(ctx context.Context, rec record.Record) error {
	var roots struct {
		// Stored is indexed by the IDs of a member and of a key.
		Stored map[string]map[string]struct {
			Wrapper string `json:"wrapper"`
			Wrapped []byte `json:"wrapped"`
		} `json:"stored"`
	}
	if err := json.Unmarshal(rec.Value, &roots); err != nil {
		return fault.Wrap(fault.Corrupt, err, "the group's record of its keys is damaged")
	}
	wrappers := map[string]bool{}
	for _, copies := range roots.Stored {
		for _, c := range copies {
			if _, err := k.Recover(ctx, &pb.StoredKey{Wrapper: c.Wrapper, Wrapped: c.Wrapped}); err == nil {
				return nil
			}
			wrappers[c.Wrapper] = true
		}
	}
	if len(wrappers) == 0 {
		return nil
	}
	return fault.New(fault.Invalid, "its members use %s", strings.Join(slices.Sorted(maps.Keys(wrappers)), " and "))
}
