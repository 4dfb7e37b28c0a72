package core

import (
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// A watch is decided for each kind that it shows; one over all kinds for all that such a watch selects.
func TestWatch_DecidedForEachKind(t *testing.T) {
	parts := map[pb.Kind]access.Thing{ // what is a part of something else is decided with that
		pb.Kind_KIND_SUMMARY: access.KindService, pb.Kind_KIND_CHECK: access.KindInstance, pb.Kind_KIND_CHECK_STATUS: access.KindInstance,
		pb.Kind_KIND_NODE: access.KindCluster,
	}
	watched := func(kind pb.Kind) (all []access.Thing) {
		for _, r := range watchRequests(&pb.WatchRequest{Kind: kind}) {
			all = append(all, r.Kind)
		}
		return all
	}
	all := watched(pb.Kind_KIND_UNSPECIFIED)
	everything := eventFilter{shard: record.ShardData}
	for _, stored := range record.Kinds() {
		api := registry.KindOf(stored).Watch.Kind
		if api == pb.Kind_KIND_UNSPECIFIED {
			continue
		}
		kind := access.Thing(stored)
		if whole, part := parts[api]; part {
			kind = whole
		}
		if got := watched(api); !slices.Equal(got, []access.Thing{kind}) {
			t.Errorf("%s is decided for %q", api, got)
		}
		if shard, _ := stored.Shard(); shard == everything.shard && everything.selects(&record.Key{Kind: stored}) && !slices.Contains(all, kind) {
			t.Errorf("a watch over all kinds shows %s and is decided for %q", api, all)
		}
	}
	for _, kind := range append(all, access.KindCluster) {
		if !slices.Contains(access.Things(), kind) {
			t.Errorf("%q is no kind", kind)
		}
	}
}
