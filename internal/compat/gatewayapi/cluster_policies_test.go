package gatewayapi

import (
	"strings"
	"testing"
)

func TestTranslate_ServicePolicyFollowsTheName(t *testing.T) {
	for service, closed := range map[string]bool{"web": false, "endpoints-web": true} {
		c := clusterOf(t, plain+routeOf("HTTPRoute", "a", toWeb))
		c.Backend = func(Backend) (string, string) { return service, "" }
		c.Policies = []Policy{{Target: Reference{"", "Service", "default", "web"}, Message: localOnly}}
		got := describe(t, Translate(c))
		if strings.Contains(got, "status:500") != closed || strings.Contains(got, "PolicyNotApplied") != closed {
			t.Errorf("with the service %s:\n%s", service, got)
		}
	}
}

func TestTranslate_PolicyStatusNamesItsGateways(t *testing.T) {
	c := clusterOf(t, plain+routeOf("HTTPRoute", "a", toWeb))
	c.Policies = []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: localOnly, Generation: 7})}
	if s := Translate(c).Statuses[c.Policies[0].Reference]; s.Generation != 7 || len(s.Gateways) != 1 {
		t.Errorf("status %+v", s)
	}
}

func TestTranslate_RouteNamesThePolicyThatClosesIt(t *testing.T) {
	for _, kind := range []string{"Service", "Gateway"} {
		c := clusterOf(t, plain+routeOf("HTTPRoute", "a", toWeb))
		target := Reference{"", "Service", "default", "web"}
		if kind == "Gateway" {
			target = Translate(c).Gateways[0].From
		}
		c.Policies = []Policy{{Reference: Reference{registryGroup, "LimitPolicy", "default", "slow"}, Target: target, Invalid: "no rate"}}
		got := Translate(c).Statuses[Reference{apiGroup, "HTTPRoute", "default", "a"}].Parents[0].Conditions[0]
		if got.True || !strings.Contains(got.Message, c.Policies[0].String()+" cannot be applied: no rate") {
			t.Errorf("with a policy for the %s: %+v", kind, got)
		}
	}
}

func TestTranslate_PolicyOfARejectedRoute(t *testing.T) {
	c := clusterOf(t, plain+routeOf("HTTPRoute", "a", toWeb))
	c.Policies = []Policy{policyFor("p", "HTTPRoute", "default", "", Policy{Message: localOnly})}
	c.Rejected = map[Reference]string{c.Policies[0].Target: "it belongs to someone else"}
	if got := Translate(c).Statuses[c.Policies[0].Reference].Conditions[0]; got.True || !strings.Contains(got.Message, "someone else") {
		t.Errorf("condition %+v", got)
	}
}

func TestTranslate_GatewayNamesItsIdentity(t *testing.T) {
	out := Translate(clusterOf(t, plain))
	g := out.Gateways[0]
	if got := out.Statuses[g.From].Conditions[0]; !strings.HasSuffix(got.Message, " default/gateway:"+g.Name) {
		t.Errorf("condition %+v", got)
	}
}
