package figures

import (
	"fmt"
	"testing"

	"supercluster/xds/resources"
)

func seriesAt(at int64, answers map[who][classes]float64) map[*target]*series {
	all := map[*target]*series{}
	for w, n := range answers {
		x := &series{target: &target{who: w}, at: at}
		x.add(&counts{answers: n})
		all[x.target] = x
	}
	return all
}

// The requests of other routes and tenants neither hide the errors of a small route nor add to them.
func TestAnswersIn(t *testing.T) {
	p := &proxy{sent: [classes]float64{0, 9010, 0, 57, 32}, series: seriesAt(0, map[who][classes]float64{ // filters refused 7
		{route: true, tenant: "a", name: "shop"}: {0, 10, 0, 0, 2},
		{route: true, tenant: "a", name: "blog"}: {0, 8000, 0, 50, 0},
		{route: true, tenant: "b", name: "shop"}: {0, 1000, 0, 0, 30},
		{tenant: "a", name: "shop"}:              {0, 20, 0, 0, 3},
		{tenant: "a", name: "mirror"}:            {0, 0, 0, 50, 500},
	})}
	shop := func(_, name string) bool { return name == "shop" }
	for _, tt := range []struct {
		sidecar bool
		scope   Scope
		want    string
	}{{false, Scope{"a", shop, shop}, "10 7 2"}, {true, Scope{"a", shop, shop}, "20 7 3"}, {false, Scope{Tenant: "a"}, "9010 57 32"}} {
		p.Sidecar = tt.sidecar
		if c := p.answersIn(tt.scope); fmt.Sprint(c.GetSucceeded(), c.GetRefused(), c.GetFailed()) != tt.want {
			t.Errorf("got %v, want %s", c, tt.want)
		}
	}
}

// An edge with fewer statistics reports only for the scopes that it can tell apart.
func TestReports_StatsLevels(t *testing.T) {
	p := &proxy{Proxy: Proxy{Tenant: "a"}, at: 1, sent: [classes]float64{0, 9010, 0, 0, 32}, series: seriesAt(1, map[who][classes]float64{
		{tenant: "a", name: "shop"}: {0, 10, 0, 0, 2},
		{tenant: "a", name: "blog"}: {0, 9000, 0, 0, 30},
	})}
	s := &Server{table: table{proxies: map[*proxy]struct{}{p: {}}}}
	shop := func(_, name string) bool { return name == "shop" }
	gateway, service, route := Scope{Tenant: "a"}, Scope{"a", shop, shop}, Scope{Tenant: "a", Route: shop}
	for n, tt := range []struct {
		level resources.StatsLevel
		scope Scope
		want  string
	}{
		{resources.StatsServices, gateway, "9010 32"},
		{resources.StatsServices, service, "10 2"},
		{resources.StatsServices, route, ""},
		{resources.StatsListeners, gateway, "9010 32"},
		{resources.StatsListeners, service, ""},
		{resources.StatsListeners, route, ""},
	} {
		p.Stats = tt.level
		got := ""
		for _, r := range s.Reports(tt.scope) {
			got += fmt.Sprint(r.GetAnswers().GetSucceeded(), r.GetAnswers().GetFailed())
		}
		if got != tt.want {
			t.Errorf("case %d: got %q, want %q", n, got, tt.want)
		}
	}
}
