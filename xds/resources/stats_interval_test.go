package resources

import (
	"slices"
	"testing"

	"supercluster/registry"
)

func TestSidecarStatsInterval_GrowsWithTheRegion(t *testing.T) {
	for sidecars, want := range map[int]string{1: "5s", 2500: "5s", 2501: "10s", 7500: "15s", 7501: "20s", 100_000: "20s"} {
		services := []*registry.ServiceView{
			{LocalMesh: registry.MeshCounts{Sidecars: sidecars - 1}},
			{LocalMesh: registry.MeshCounts{Sidecars: 1, Proxyless: 5000}, Mesh: registry.MeshCounts{Sidecars: 5000}},
		}
		if got := SidecarStatsInterval(slices.Values(services)).String(); got != want {
			t.Errorf("%s with %d sidecars, want %s", got, sidecars, want)
		}
	}
}

func TestStatsIntervalOf_StaysInRange(t *testing.T) {
	for text, want := range map[string]string{"": "5s", "soon": "5s", "-1s": "5s", "15s": "15s", "1h": "20s"} {
		if got := StatsIntervalOf(text).String(); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}
