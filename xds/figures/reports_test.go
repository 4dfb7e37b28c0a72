package figures

import (
	"fmt"
	"testing"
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
