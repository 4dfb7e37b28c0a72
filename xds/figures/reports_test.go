package figures

import (
	"fmt"
	"testing"

	"supercluster/xds/resources"
)

// The requests of other routes and tenants neither hide the errors of a small route nor add to them.
func TestAnswersIn(t *testing.T) {
	p := &proxy{series: map[subject]*series{}, sent: [classes]float64{0, 9010, 0, 57, 32}} // filters refused 7
	for _, x := range []*series{
		{who: who{route: true, tenant: "a", name: "shop"}, counts: counts{answers: [classes]float64{0, 10, 0, 0, 2}}},
		{who: who{route: true, tenant: "a", name: "blog"}, counts: counts{answers: [classes]float64{0, 8000, 0, 50, 0}}},
		{who: who{route: true, tenant: "b", name: "shop"}, counts: counts{answers: [classes]float64{0, 1000, 0, 0, 30}}},
		{who: who{tenant: "a", name: "shop"}, counts: counts{answers: [classes]float64{0, 20, 0, 0, 3}}},
		{who: who{tenant: "a", name: "mirror"}, counts: counts{answers: [classes]float64{0, 0, 0, 50, 500}}},
	} {
		p.series[subject{x.who.route, x.who.tenant + x.who.name}] = x
	}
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
	p := &proxy{Proxy: Proxy{Tenant: "a"}, at: 1, sent: [classes]float64{0, 9010, 0, 0, 32}, series: map[subject]*series{
		{name: "shop"}: {at: 1, who: who{tenant: "a", name: "shop"}, counts: counts{answers: [classes]float64{0, 10, 0, 0, 2}}},
		{name: "blog"}: {at: 1, who: who{tenant: "a", name: "blog"}, counts: counts{answers: [classes]float64{0, 9000, 0, 0, 30}}},
	}}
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
