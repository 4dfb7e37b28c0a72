package gatewayapi

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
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

func TestTranslate_AliasWithPolicy(t *testing.T) {
	c := clusterOf(t, plain+routeOf("HTTPRoute", "a", toWeb)+manifest("Service", "gate", "ports: [{name: http, port: 81}]"))
	c.Backend = func(b Backend) (string, string) {
		if b.Own {
			return b.Name, "own"
		}
		return "main", ""
	}
	if got := describe(t, Translate(c)); !strings.Contains(got, `backends:{service:"main"`) {
		t.Errorf("an alias without a policy loses those of its service:\n%s", got)
	}
	check := &pb.Access{External: &pb.ExternalAuthorization{Service: "gate"}}
	c.Policies = []Policy{
		{Target: Reference{"", "Service", "default", "web"}, Message: localOnly},
		policyFor("p", "HTTPRoute", "default", "", Policy{Message: check}),
	}
	got := describe(t, Translate(c))
	for _, want := range []string{`backends:{service:"web" namespace:"default" port:"own"`, `service:"gate" port:"own"`, "{default gate 81"} {
		if !strings.Contains(got, want) || strings.Contains(got, "PolicyNotApplied") {
			t.Errorf("want %s in an open route:\n%s", want, got)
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

func TestTranslate_PolicyKeepsItsNamespace(t *testing.T) {
	gate := manifest("Service", "gate, namespace: b", "ports: [{name: admin, port: 9}, {name: http, port: 81}]")
	c := clusterOf(t, plain+gate+routeOf("HTTPRoute", "a, namespace: b", toWeb))
	access := &pb.Access{Basic: &pb.BasicAuth{}, External: &pb.ExternalAuthorization{Service: "gate", Path: "/verify"}}
	c.Policies = []Policy{policyFor("p", "HTTPRoute", "b", "", Policy{Message: access})}
	out := Translate(c)
	got := describe(t, out)
	for _, want := range []string{`service:"gate" port:"p81" path:"/verify" namespace:"b"`, `consumer_namespace:"b"`, "{b gate 81 false}"} {
		if !strings.Contains(got, want) || !slices.Equal(out.Gateways[0].ConsumerNamespaces, []string{"b"}) {
			t.Errorf("want %s and the consumers of b, got %v in\n%s", want, out.Gateways[0].ConsumerNamespaces, got)
		}
	}

	diverted := *c
	diverted.Backend = func(b Backend) (string, string) { return "endpoints-" + b.Name, "p" }
	if got := describe(t, Translate(&diverted)); !strings.Contains(got, `service:"gate" path:`) || strings.Contains(got, "{b gate") {
		t.Errorf("the endpoints replace the service that has the name:\n%s", got)
	}

	access.External.Port = "admin"
	for target, consumers := range map[Reference]int{{"", "Service", "b", "web"}: 1, {"", "Service", "b", "other"}: 0, {}: 0} {
		c.Policies[0].Target = target
		out := Translate(c)
		registered := slices.Contains(out.Backends, Backend{Namespace: "b", Name: "gate", Port: 9})
		if !registered || len(out.Gateways[0].ConsumerNamespaces) != consumers {
			t.Errorf("for %v: backends %v, consumers of %v", target, out.Backends, out.Gateways[0].ConsumerNamespaces)
		}
	}
}

func TestTranslate_RenamedPolicy(t *testing.T) {
	c := clusterOf(t, plain+routeOf("HTTPRoute", "a", toWeb))
	c.Policies = []Policy{policyFor("old", "HTTPRoute", "default", "", Policy{Message: localOnly})}
	before := Translate(c).Gateways[0].Documents
	renamed := policyFor("new", "HTTPRoute", "default", "", Policy{Message: &pb.Access{Basic: &pb.BasicAuth{}}, Created: time.Unix(1, 0)})
	c.Policies = append(c.Policies, renamed)
	out := Translate(c)
	if !slices.EqualFunc(before, out.Gateways[0].Documents, func(a, b Document) bool { return proto.Equal(a.Resource, b.Resource) }) {
		t.Errorf("the documents have changed:\n%s", describe(t, out))
	}
	if got := out.Statuses[renamed.Reference].Conditions[0]; got.True || got.Reason != "Conflicted" {
		t.Errorf("condition %+v", got)
	}
}
