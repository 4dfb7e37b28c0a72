package vaultengines

import (
	"fmt"
	"testing"
	"time"
)

func TestTable_Merge(t *testing.T) {
	with := func(m *Mount) Table { return Table{Mounts: []*Mount{m, defaultTable.Mounts[0]}} }
	kv := func(id string, version int) Table {
		return with(&Mount{ID: id, Path: "apps/", Folder: "apps/", Type: KV, Version: version})
	}
	transit := func(id, path string) Table { return with(&Mount{ID: id, Path: path, Type: Transit, Description: id}) }
	short := with(&Mount{ID: "u", Path: "pay/", Type: Transit, DefaultTTL: time.Hour, MaxTTL: time.Hour})
	lowered := Table{Mounts: []*Mount{{ID: builtInID, Path: BuiltIn, Type: KV, Version: 1}}}
	for name, c := range map[string]struct {
		own, other      Table
		used, otherUsed bool
		// want has the IDs of the mounts and the joined ones, or the conflicts. version is that of BuiltIn.
		want    string
		version int
	}{
		"different paths":   {transit("t", "pay/"), kv("k", 2), true, true, "[k t secret] map[]", 2},
		"the same KV mount": {kv("a", 2), kv("b", 2), true, true, "[a secret] map[]", 2},
		"another version":   {kv("a", 2), kv("b", 1), true, true, "map[apps/:different version]", 2},
		"another type":      {kv("a", 2), transit("t", "apps/"), true, true, "map[apps/:different type]", 2},
		"an earlier run":    {transit("t", "pay/"), transit("t", "pay/"), true, true, "[t secret] map[]", 2},
		"other keys":        {transit("t", "pay/"), transit("u", "pay/"), true, true, "[t secret] map[u:t]", 2},
		"other lifetimes":   {transit("t", "pay/"), short, true, true, "map[pay/:different default_lease_ttl, max_lease_ttl]", 2},
		"nested paths":      {transit("t", "pay/"), transit("u", "pay/eu/"), true, true, "map[pay/eu/:path is already in use at pay/]", 2},
		"own is unused":     {defaultTable, lowered, false, true, "[secret] map[]", 1},
		"other is unused":   {lowered, defaultTable, true, false, "[secret] map[]", 1},
		"both are used":     {defaultTable, lowered, true, true, "map[secret/:different version]", 2},
	} {
		u := c.own.Merge(c.other, c.used, c.otherUsed)
		var ids []string
		for _, m := range u.Mounts {
			ids = append(ids, m.ID)
		}
		got := fmt.Sprint(ids, u.Joined)
		if len(u.Conflicts) > 0 {
			got = fmt.Sprint(u.Conflicts)
		}
		if version := u.withID(builtInID).Version; got != c.want || version != c.version {
			t.Errorf("%s: got %s and version %d, want %s and %d", name, got, version, c.want, c.version)
		}
	}
}
