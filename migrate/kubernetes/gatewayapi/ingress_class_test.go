package gatewayapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/testca"
	"supercluster/xds/ir"
	"supercluster/xds/routing/explain"
)

// withParameters returns a cluster whose IngressClass has a ConfigMap with some entries.
func withParameters(t *testing.T, entries, objects string) *Cluster {
	t.Helper()
	in := clusterOf(t, data("ConfigMap", "class", entries)+secret("fallback", ca.Issue(testca.Names("other.test")))+objects)
	for _, o := range in.Objects {
		if o["kind"] == "IngressClass" {
			o["spec"].(map[string]any)["parameters"] = map[string]any{"kind": "ConfigMap", "namespace": "default", "name": "class"}
		}
	}
	return in
}

func TestIngressClass_Parameters(t *testing.T) {
	const (
		trusted = "trustedNetworks: '10.0.0.0/8, 192.0.2.7'"
		frozen  = "frozen=true"
	)
	for _, c := range []struct{ entries, want string }{
		{"", `key:"x-forwarded-port"`},
		{trusted, `trusted_networks:"10.0.0.0/8" trusted_networks:"192.0.2.7"`},
		{trusted, `remove:"x-forwarded-port"`},
		{trusted + ", proxyProtocol: 'true'", `proxy_protocol:true trusted_networks:"10.0.0.0/8"`},
		{trusted + ", proxyProtocol: 'true'", `!x-forwarded-proto`},
		{"trustedNetworks: '0.0.0.0/0 ::/0', proxyProtocol: 'true'", "proxy_protocol:true"},
		{"proxyProtocol: 'true'", frozen},
		{"proxyProtocol: 'true'", "!proxy_protocol"},
		{"proxyProtocol: 'yes'", frozen},
		{"trustedNetworks: 10.0.0.0/33", frozen},
		{"serviceAnnotations: '[a]'", frozen},
		{"serviceAnnotations: 'supercluster.io/listeners: x'", frozen},
		{"defaultCertificate: fallback", `certificates:{certificate:"fallback-`},
		{"defaultCertificate: default/fallback", `"} certificates:{certificate:"site-`},
		{"defaultCertificate: b/fallback", frozen},
		{"defaultCertificate: missing", "InvalidCertificateRef"},
	} {
		out := Translate(withParameters(t, c.entries, annotated("a", withCertificate+below("/"))))
		got := describe(t, out) + fmt.Sprint(out.Warnings)
		if want, absent := strings.CutPrefix(c.want, "!"); strings.Contains(got, want) == absent {
			t.Errorf("%s: want %s, got\n%s", c.entries, c.want, got)
		}
	}
	in := clusterOf(t, data("ConfigMap", "p", trusted)+
		manifest("GatewayClass", "other", "controllerName: test, parametersRef: {group: '', kind: ConfigMap, namespace: default, name: p}"))
	if got := describe(t, Translate(in)); !strings.Contains(got, "other Accepted=false InvalidParameters") {
		t.Errorf("a GatewayClass accepts a parameter of IngressClasses:\n%s", got)
	}
}

func TestIngressClass_KeepsServiceAndListeners(t *testing.T) {
	const entries = `trustedNetworks: 10.0.0.0/8, proxyProtocol: "true", serviceAnnotations: "a: true\nb: x"`
	if out := Translate(withParameters(t, entries, "")); len(out.Gateways) > 0 {
		t.Error("a class that was never used has proxies")
	}
	annotations := Translate(withParameters(t, entries, annotated("a", below("/")))).Gateways[0].ServiceAnnotations
	if annotations["a"] != "true" || annotations["b"] != "x" {
		t.Errorf("the Service has the annotations %v", annotations)
	}
	in := withParameters(t, "trustedNetwork: 10.0.0.0/8", "")
	in.ClassService = func(Reference) (map[string]string, bool) { return annotations, true }
	if got := describe(t, Translate(in)); !strings.Contains(got, `proxy_protocol:true trusted_networks:"10.0.0.0/8"`) {
		t.Errorf("after a typo, a class without Ingresses has\n%s", got)
	}
}

func TestIngressClass_ForwardedScheme(t *testing.T) {
	for _, c := range []struct{ entries, ingress, scheme, want string }{
		{"trustedNetworks: 10.0.0.0/8", annotated("a", withCertificate+below("/"), office), "https", "served access"},
		{"trustedNetworks: 10.0.0.0/8", annotated("a", below("/"), "force-ssl-redirect=true"), "https", "served"},
		{"trustedNetworks: 10.0.0.0/8", annotated("a", withCertificate+below("/")), "http", "redirected"},
		{"", annotated("a", withCertificate+below("/")), "https", "redirected"},
	} {
		scope := explain.Scope{View: registry.Empty("dc1"), Namespace: registry.NamespaceOf("default", "system")}
		var routes []*pb.Route
		guards := map[string]string{}
		for _, d := range Translate(withParameters(t, c.entries, c.ingress)).Gateways[0].Documents {
			if d.GetGateway() != nil {
				scope.Gateway = d.GetGateway()
			} else if d.GetRoute() != nil {
				routes = append(routes, proto.CloneOf(d.GetRoute()))
			}
			guards[d.GetAccess().GetTarget().GetName()] = " access"
		}
		scope.Routes = slices.Values(routes)
		q := ir.Request{Host: "a.test", Method: "GET", Path: "/", Listener: scope.Gateway.GetListeners()[0].GetName()}
		q.Headers = map[string]string{"x-forwarded-proto": c.scheme}
		first := scope.Decide(q).Matches[0].Rule
		got := "served" + guards[first.GetName()]
		if first.GetRedirect() != nil {
			got = "redirected"
		}
		if got != c.want {
			t.Errorf("%q and the scheme %s: got %s, want %s", c.entries, c.scheme, got, c.want)
		}
	}
}
