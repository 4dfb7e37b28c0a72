package vaultengines

import (
	"strings"
	"testing"
)

func TestTable_Merge(t *testing.T) {
	with := func(m *Mount) Table { return Table{Mounts: []*Mount{m, defaultTable.Mounts[0]}} }
	kv := func(id string, version int) Table {
		return with(&Mount{ID: id, Path: "apps/", Folder: "apps/", Type: KV, Version: version})
	}
	transit := func(id string) Table { return with(&Mount{ID: id, Path: "pay/", Type: Transit}) }
	lowered := Table{Mounts: []*Mount{{ID: builtInID, Path: BuiltIn, Type: KV, Version: 1}}}
	for name, c := range map[string]struct {
		own, other      Table
		used, otherUsed bool
		// want has the IDs of the mounts, or the conflicts. version is that of BuiltIn.
		want    string
		version int
	}{
		"different paths":   {transit("t"), kv("k", 2), true, true, "k t secret", 2},
		"the same KV mount": {kv("a", 2), kv("b", 2), true, true, "a secret", 2},
		"another version":   {kv("a", 2), kv("b", 1), true, true, "apps/", 2},
		"an earlier run":    {transit("t"), transit("t"), true, true, "t secret", 2},
		"other keys":        {transit("t"), transit("u"), true, true, "pay/", 2},
		"own is unused":     {defaultTable, lowered, false, true, "secret", 1},
		"other is unused":   {lowered, defaultTable, true, false, "secret", 1},
		"both are used":     {defaultTable, lowered, true, true, "secret/", 2},
	} {
		merged, got := c.own.Merge(c.other, c.used, c.otherUsed)
		if len(got) == 0 {
			for _, m := range merged.Mounts {
				got = append(got, m.ID)
			}
		}
		if version := merged.withID(builtInID).Version; strings.Join(got, " ") != c.want || version != c.version {
			t.Errorf("%s: got %v and version %d, want %s and %d", name, got, version, c.want, c.version)
		}
	}
}
