package replica

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

func TestTerm_ReconcilesOnlyWhatAPlacementAffects(t *testing.T) {
	named := func(_, namespace uint32) (registry.NamespaceKey, bool) {
		name, ok := map[uint32]string{1: "shop", 2: "billing"}[namespace]
		return registry.NamespaceKey{Tenant: "default", Namespace: name}, ok
	}
	term := newTerm(&Runner{})
	term.takeDirty(named)
	term.tracked = map[secretID]outcome{
		{namespace: 1, name: "cart"}:    {sent: true},
		{namespace: 2, name: "bank"}:    {copied: true},
		{namespace: 2, name: "claimed"}: {copied: true, claimed: true},
		{namespace: 3, name: "gone"}:    {sent: true},
	}
	for _, c := range []struct {
		kind       record.Kind
		name, want string
	}{
		{record.KindPlacement, "0a/shop/", "cart claimed gone"},
		{record.KindPlacement, "0a/billing/shop/", "bank claimed gone"},
		{record.KindPlacement, "0a/other/", "claimed gone"},
		{record.KindSetting, "move/1/1/", ""},
		{record.KindRegion, "self", "bank cart claimed gone"},
	} {
		changed := record.Record{Key: record.Key{Shard: record.ShardSystem, Kind: c.kind, Name: c.name}}
		term.note([]record.Commit{{Events: []record.Event{{Record: changed}}}})
		_, idle := term.queue.Idle()
		var names []string
		for id := range term.takeDirty(named) {
			names = append(names, id.name)
		}
		slices.Sort(names)
		if got, woken := strings.Join(names, " "), !idle; got != c.want || woken != (c.want != "") {
			t.Errorf("after a change of %s: reconciles %q, want %q; woken: %t", c.name, got, c.want, woken)
		}
	}
}

func TestTerm_IgnoresDrainsAndMovesOfARegion(t *testing.T) {
	term, doc := newTerm(&Runner{}), &pb.Region{Name: "dc2", Updated: &timestamppb.Timestamp{}}
	for _, c := range []struct {
		name   string
		change func()
		want   bool
	}{
		{"the first document", func() {}, true},
		{"a drain", func() { doc.Drains = []*pb.Drain{{}} }, false},
		{"a move", func() { doc.Milestones = []*pb.RegionMilestone{{Event: "adoption/1"}} }, false},
		{"the same document", func() { doc.Updated.Seconds-- }, true},
		{"a healing", func() { doc.Milestones = []*pb.RegionMilestone{{Event: "healing/1"}} }, true},
		{"an undrain with a new key", func() { doc.Drains, doc.SecretsKey = nil, []byte("key") }, true},
		{"the deletion", func() { doc.Reset() }, true},
	} {
		doc.Updated.Seconds++
		c.change()
		value, err := proto.Marshal(doc)
		if err != nil {
			t.Fatal(err)
		}
		if got := term.affectsAll(&record.Record{Key: record.Key{Kind: record.KindRegion}, Value: value}); got != c.want {
			t.Errorf("%s affects all secrets: %t, want %t", c.name, got, c.want)
		}
	}
}
