package names

import (
	"runtime"
	"slices"
	"testing"
	"weak"

	"supercluster/region/record"
	"supercluster/registry"
)

func TestSameService_DoesNotKeepTheService(t *testing.T) {
	view := func(services ...string) *registry.View {
		records := []record.Record{
			{Key: record.Key{Kind: record.KindTenant, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
			{Key: record.Key{Tenant: 1, Kind: record.KindNamespace, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
		}
		for _, name := range services {
			records = append(records, record.Record{Key: record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindService, Name: name}})
		}
		return registry.Build("dc1", record.Positions{}, slices.Values(records))
	}
	ns, with, without := registry.NamespaceOf("", ""), view("web"), view()
	present, absent := sameService(with, "web", ns), sameService(without, "web", ns)
	if runtime.GC(); !present(with) || present(without) || !absent(without) || absent(with) {
		t.Error("a result must hold in its own view only")
	}
	service, _ := with.Service(ns.Service("web"))
	replaced := weak.Make(service)
	if runtime.GC(); replaced.Value() != nil {
		t.Error("the replaced service is still in memory")
	}
	if present(without) || present(view("web")) {
		t.Error("a result holds after its service was collected")
	}
}
