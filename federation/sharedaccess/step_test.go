package sharedaccess

import (
	"testing"

	"supercluster/region/record"
	"supercluster/registry/rbac"
)

// The end-to-end tests are TestSharedAccess in test/node.
func TestStep_AfterARestore(t *testing.T) {
	const before, restore, after = 1, 2, 3
	old, newer := []byte("old"), []byte("newer")
	for name, c := range map[string]struct {
		source, sent, replica []byte
		written               int64
		want                  string
	}{
		"in step":                  {old, old, old, before, ""},
		"changed after the backup": {old, old, newer, before, "recover"},
		"created after the backup": {nil, nil, newer, 0, "recover"},
		"written since":            {old, old, newer, after, "send"},
		"deleted since":            {nil, old, newer, 0, "send"},
		"created since":            {old, nil, nil, after, "send"},
		"unsent in the backup":     {old, nil, nil, before, "hold"},
	} {
		s := &step{
			item: rbac.Item{Tenant: 1, Type: rbac.ItemRole, Name: "a"}, federation: record.Federation{FencedAt: restore}, carriers: []uint32{0},
			source: record.Record{Value: c.source, ModifyRevision: uint64(c.written)}, value: c.source, written: c.written,
			copies: []stored{{record.Record{Value: c.replica}, record.Record{Value: digestOf(c.sent)}}},
		}
		got := ""
		switch ops, err := s.repair(); {
		case err != nil:
			t.Fatal(err)
		case len(ops) > 0:
			got = "recover"
		case s.unverifiable():
			got = "hold"
		case len(s.update().Then) > 0:
			got = "send"
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
