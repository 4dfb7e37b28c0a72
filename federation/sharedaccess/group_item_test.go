package sharedaccess

import (
	"testing"

	"supercluster/region/record"
	"supercluster/registry/rbac"
)

func TestExchange_DeletionPrevails(t *testing.T) {
	const other = record.ScopeRegion + 1
	value := []byte("value")
	deletion := rbac.Version{Number: 20, Base: 10, Region: "here"}
	for name, c := range map[string]struct {
		home         uint32
		local, group rbac.Version
		deleted      int64
		want         bool
	}{
		"over a concurrent edit":      {other, deletion, rbac.Version{Number: 21, Base: 10, Value: value}, 0, true},
		"not over a later creation":   {other, deletion, rbac.Version{Number: 30, Base: 20, Value: value}, 0, false},
		"nor after it left the group": {other, deletion, rbac.Version{Number: 30, Value: value}, 0, false},
		"before it is staged": {
			record.ScopeRegion, rbac.Version{Number: 10, Value: value}, rbac.Version{Number: 21, Value: value}, 20, true,
		},
		"without a version":         {record.ScopeRegion, rbac.Version{}, rbac.Version{Number: 10, Value: value}, 20, true},
		"not from before a restore": {record.ScopeRegion, rbac.Version{}, rbac.Version{Number: 3, Value: value}, 4, false},
	} {
		x := &exchange{Sender: &Sender{self: "here"}, local: c.local, group: c.group, record: step{written: c.deleted}}
		x.Homed, x.fence.FencedAt = rbac.Homed{Item: rbac.Item{Tenant: 1, Type: rbac.ItemBinding, Name: "ci"}, Home: c.home}, 5
		if got := x.prevails(); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
