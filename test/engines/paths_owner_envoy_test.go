package engines

import (
	"fmt"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// aliceOf returns the consumer alice of a namespace, whose key is the name of the namespace.
func aliceOf(namespace string) *pb.Consumer {
	return &pb.Consumer{
		Tenant: registry.DefaultTenant, Namespace: namespace, Name: "alice", Plan: "gold", Keys: []*pb.ConsumerKey{{Name: "first", Hash: registry.HashKey(namespace)}},
	}
}

// ownersChooseTheIdentity gives the namespace of the routes credentials of its own, and removes
// them afterwards.
func ownersChooseTheIdentity(t *testing.T, r *registryOf, e *envoy) {
	trusted, own := newIssuer(t, "https://id.example"), newIssuer(t, "https://id.example")
	r.Register(t, "judge", runWhoami(t), testxds.InNamespace("bank"))
	for service, rule := range map[string]string{
		"claims": `allow {claims {key: "role" value: "admin"}}`, "consumers": `allow {consumers: "alice"}`, "plans": `allow {plans: "gold"}`,
		"external": `external {service: "judge" path: "/" ` + unhurried + `}`,
	} {
		r.Register(t, service, runWhoami(t), testxds.InNamespace("bank"))
		r.Resource(t, `access {name: %q namespace: "bank" target {kind: SERVICE name: %[1]q} %s}`, service, rule)
		r.Resource(t, `route {name: %q hosts: "%[1]s.example" backends {service: %[1]q namespace: "bank"}}`, service)
	}
	r.Resource(t, `access {name: "own" target {kind: NAMESPACE} api_key {} jwt {header: "x-t" issuer: %q jwks: %q}}`, own.name, own.keys())
	defer r.Forget(t, "access", registry.DefaultTenant, "own")
	as := func(i *issuer, role string) string { return i.token(t, map[string]any{"role": role, "sub": role}) }
	ownAdmin := strings.Replace(as(own, "admin"), "authorization: Bearer", "x-t:", 1)
	status := func(host string, headers ...string) int {
		res, _ := e.exchangeAt(host+".example", "GET", "/", "", headers...)
		return res.StatusCode
	}
	wait.For(t, patience, "the credentials of the route's namespace", func() bool { return status("claims") == 401 && status("external", ownAdmin) == 200 })
	for host, header := range map[string]string{"claims": ownAdmin, "consumers": "x-api-key: default", "plans": "x-api-key: default"} {
		if got := status(host, header); got != 403 {
			t.Errorf("%s of the route's namespace: %d, want 403", host, got)
		}
		if _, saw := e.exchangeAt("external.example", "GET", "/", "", header); saw != "" {
			t.Errorf("the owner's external policy has seen %s", saw)
		}
	}

	r.Resource(t, `access {name: "tenant" target {kind: TENANT} jwt {issuer: %q jwks: %q}}`, trusted.name, trusted.keys())
	wait.For(t, patience, "the credentials of the tenant", func() bool { return status("claims", ownAdmin) == 401 })
	for role, want := range map[string]int{"admin": 200, "user": 403} {
		if got := status("claims", ownAdmin, as(trusted, role)); got != want {
			t.Errorf("the tenant's %s: %d, want %d", role, got, want)
		}
	}
	r.Forget(t, "access", registry.DefaultTenant, "tenant")

	r.Resource(t, `access {name: "bank" namespace: "bank" target {kind: NAMESPACE} api_key {header: "x-bank"}}`)
	wait.For(t, patience, "a consumer of the owner", func() bool { return status("consumers", "x-api-key: default", "x-bank: bank") == 200 })
}

// preflightsReachTheirRoute checks that the entries which reject spellings take no other preflights.
func preflightsReachTheirRoute(t *testing.T, r *registryOf, e *envoy) {
	r.Resource(t, `transform {name: "all" target {kind: NAMESPACE} cors {origins: "https://a.example"}}`)
	r.Resource(t, `transform {name: "cors" target {kind: ROUTE name: "cors"} cors {origins: "https://b.example"}}`)
	r.Resource(t, `access {name: "cors" target {kind: ROUTE name: "cors"} api_key {}}`)
	r.Resource(t, `route {name: "cors-rest" hosts: "cors.example" service: "web"}`)
	r.Resource(t, `route {name: "cors" hosts: "cors.example" prefix: "/admin" service: "web"}`)
	wait.For(t, patience, "the route", func() bool { code, _ := e.get("cors.example", "/admin"); return code == 401 })
	for path, allowed := range map[string]string{"/admin": "b", "/admin/x": "b", "/": "a", "//admin": "a"} {
		for _, name := range []string{"a", "b"} {
			origin := "https://" + name + ".example"
			res, _ := e.exchangeAt("cors.example", "OPTIONS", path, "", "origin: "+origin, "access-control-request-method: GET")
			if got := res.Header.Get("access-control-allow-origin") == origin; got != (name == allowed) {
				t.Errorf("the preflight for %s allows %s: %t", path, origin, got)
			}
		}
	}
}

// spellingsBesideARegex checks hosts on which a route with a limit shares its service with another
// route, and one of them has a regex.
func spellingsBesideARegex(t *testing.T, r *registryOf, e *envoy) {
	const admin, styles, users = `prefix: "/admin"`, `match {regex: ".*[.]css"}`, `match {regex: "/api/users/[0-9]+"}`
	for n, tt := range []struct {
		limited, other   string
		literal          bool
		rejected, passed []string
	}{
		{admin, styles, false, []string{"/admin/x;.css", "//admin/x.css", "/x/..%2Fadmin/a.css"}, []string{"/queues/%2F/a", "/x;y", "/a//b.css"}},
		{admin, users, false, []string{"//admin"}, []string{"/admin/a%2Fb", "/x;y"}},
		{`prefix: "/"`, `match {regex: "/static/.*[.]css"}`, false, []string{"/static/x;.css"}, []string{"/queues/%2F/a"}},
		{`match {path: "/login"}`, styles, false, []string{"/login;.css"}, []string{"/x;y"}},
		{users, admin, false, []string{"/api/users/1;x", "/api/users//1", "//api/users/1", "/api;x/users/1", "/api%2Fusers/1"}, []string{"/api/users/1", "/api/a%2Fb"}},
		{styles, admin, false, []string{"/a.css;x"}, []string{"/a.css"}},
		{styles, admin, true, nil, []string{"/a.css;x", "/queues/%2F/a", "//a"}},
		{`prefix: "/@me"`, styles, true, []string{"/%40me"}, []string{"/@me/x;.css", "//@me"}},
	} {
		name := fmt.Sprint("regex", n)
		r.Resource(t, `limit {name: %q target {kind: ROUTE name: %[1]q} rates {requests: 1000}}`, name)
		if tt.literal {
			r.Resource(t, `access {name: %q target {kind: ROUTE name: %[1]q} literal_paths: true allow {paths: "/"}}`, name)
		}
		r.Resource(t, `route {name: %q hosts: "%[1]s.example" service: "web" %s}`, name, tt.limited)
		r.Resource(t, `route {name: "%s-other" hosts: "%[1]s.example" service: "web" %s}`, name, tt.other)
		r.Resource(t, `route {name: "%s-rest" hosts: "%[1]s.example" service: "web"}`, name)
		r.Resource(t, `route {name: "%s-last" hosts: "%[1]s.example" prefix: "/last" answer {status: 202}}`, name)
		wait.For(t, patience, name, func() bool { code, _ := e.get(name+".example", "/last"); return code == 202 })
		for want, paths := range map[int][]string{400: tt.rejected, 200: tt.passed} {
			for _, path := range paths {
				if got := statusAsWritten(t, e.listen, name+".example", path); got != want {
					t.Errorf("%s beside %s, %s: %d, want %d", tt.limited, tt.other, path, got, want)
				}
			}
		}
	}
}
