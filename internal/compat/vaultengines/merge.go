package vaultengines

import (
	"cmp"
	"encoding/json"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// TableRecord is the name of the record that has the Table.
const TableRecord = tableName

// ParseTable decodes the value of TableRecord, which is empty if there is no such record.
func ParseTable(value []byte) (t Table, _ error) {
	if len(value) == 0 {
		return defaultTable, nil
	}
	if json.Unmarshal(value, &t.Mounts) != nil || slices.Contains(t.Mounts, nil) || t.withID(builtInID) == nil {
		return t, fault.New(fault.Corrupt, "the table of Vault's mounts is damaged")
	}
	return t, nil
}

// Encode returns the value of TableRecord.
func (t Table) Encode() []byte {
	value, _ := json.Marshal(t.Mounts) // only strings and numbers
	return value
}

// PathOf returns the path of the mount to which a secret belongs.
func (t Table) PathOf(secret *pb.Secret) string { return cmp.Or(t.mountOf(secret), BuiltIn) }

// Merge adds the mounts of another region's table, and returns the paths of those that do not fit. If the settings of BuiltIn
// differ, those of a table that is not used give way.
func (t Table) Merge(other Table, used, otherUsed bool) (merged Table, conflicts []string) {
	merged.Mounts = slices.Clone(t.Mounts)
	own, theirs := t.withID(builtInID), other.withID(builtInID)
	switch {
	case own.standsFor(theirs), !otherUsed && defaultTable.Mounts[0].standsFor(theirs):
	case !used && len(t.Mounts) == 1 && theirs.Path == BuiltIn && theirs.Folder == "" && theirs.check() == nil:
		merged.Mounts[0] = theirs
	default:
		conflicts = append(conflicts, BuiltIn)
	}
	for _, m := range other.Mounts {
		switch at, found := slices.BinarySearchFunc(merged.Mounts, m.Path, byPath); {
		case m.ID == builtInID, found && merged.Mounts[at].standsFor(m):
		case merged.withID(m.ID) != nil || m.check() != nil || merged.admit(m) != nil:
			conflicts = append(conflicts, m.Path)
		default:
			merged.Mounts = slices.Insert(merged.Mounts, at, m)
		}
	}
	return merged, conflicts
}

// standsFor reports whether a mount serves the data of another in the same way. The data of a KV mount does not mention its ID.
func (m *Mount) standsFor(other *Mount) bool {
	same := *other
	same.Description, same.VersionImplied = m.Description, m.VersionImplied
	if same.Type == KV {
		same.ID = m.ID
	}
	return same == *m
}
