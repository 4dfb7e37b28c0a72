package native

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/memregion"
)

func parsedResource(t *testing.T, text string) *pb.Resource {
	t.Helper()
	r := &pb.Resource{}
	if err := prototext.Unmarshal([]byte(text), r); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestBelowLevel7_NamesTheFieldsThatAreSet(t *testing.T) {
	for text, want := range map[string][]string{
		`route {service: "web"}`:                                                nil,
		`route {order: "1" mirrors {}}`:                                         {"does not serve"},
		`route {mirrors {}}`:                                                    {"mirrors"},
		`route {mirrors {} rewrite {append_query: true}}`:                       {"append_query", "mirrors"},
		`gateway {listeners {certificates {certificate: "own"}}}`:               nil,
		`gateway {listeners {certificates {certificate: "shop/site"}}}`:         {"other namespaces"},
		`gateway {explicit_routes: true backend_certificate: "c"}`:              {"explicit_routes", "backend_certificate"},
		`gateway {listeners {separate_hosts: "a"}}`:                             {"separate_hosts"},
		`gateway {listeners {forward {passthrough: true}}}`:                     {"passthrough"},
		`gateway {listeners {clients {accept_invalid: true}}}`:                  {"accept_invalid"},
		`gateway {listeners {keep_slashes: true}}`:                              {"keep_slashes"},
		`gateway {listeners {max_connections:1} listeners {max_connections:2}}`: {"max_connections"},
		`limit {connections {queue: 1} rates {delay {seconds: 1}}}`:             {"connections.queue", "delay"},
		`resilience {bounds {per_instance: 1 queue_timeout {seconds: 1}}}`:      {"per_instance", "queue_timeout"},
		`resilience {outliers {ignore_responses: true}}`:                        {"ignore_responses"},
		`transform {cors {any_origin_credentials: true}}`:                       {"any_origin_credentials"},
		`service {private_connections: true}`:                                   {"private_connections"},
		`failover {}`:                                                           {"failover policies"},
	} {
		if got := belowLevel7(parsedResource(t, text)); !slices.EqualFunc(got, want, strings.Contains) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestRouteWarnings_ConnectionTLS(t *testing.T) {
	route := parsedResource(t, `route {name: "pay" hosts: "pay" backends {service: "pay" connection {tls {sni: "pay.example"}}}}`)
	service := parsedResource(t, `service {name: "pay" tls {ca: "system" name: "own.example"}}`)
	v, _, err := memregion.New(t).View().With([]*pb.Resource{service, route})
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join((&API{}).warningsOf(t.Context(), v, route), "\n")
	for _, want := range []string{"connection.tls is not used", "xds:///pay cannot use connection.tls"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRouteWarnings_GRPCClients(t *testing.T) {
	const hidden = `match {headers {key: "user-agent" value: "a"}}`
	const named = `match {headers {key: "user-agent" value: "grpc-go/1.0"}}`
	for text, want := range map[string]string{
		`hosts: "pay" service: "pay" match {methods: "POST" host_pattern: "pay"}`: "",
		`hosts: "pay" answer {status: 403}`:                                       "",
		`hosts: "pay" service: "pay" ` + hidden:                                   "because they cannot evaluate headers.user-agent",
		`hosts: "pay" answer {status: 403} ` + hidden:                             "skip this route, because they cannot evaluate",
		`hosts: "pay" answer {status: 403} ` + named:                              "may refuse more of their calls",
		`hosts: "pay" backends {status: 403} match {except {paths: "/a"}}`:        "cannot evaluate except.paths, so",
		`hosts: "pay" redirect {host: "a.example"}`:                               "fail with UNKNOWN",
		`hosts: "pay" redirect {host: "a.example"} match {methods: "GET"}`:        "",
		`hosts: "alias" service: "pay" rewrite {host: "a"}`:                       "xds:///alias ignore the rewrite",
		`hosts: "alias" service: "site" rewrite {host: "a"}`:                      "",
	} {
		route := parsedResource(t, `route {name: "r" `+text+`}`)
		service := parsedResource(t, `service {name: "pay" protocol: PROTOCOL_GRPC}`)
		v, _, err := memregion.New(t).View().With([]*pb.Resource{service, route})
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join((&API{}).warningsOf(t.Context(), v, route), "\n")
		if !strings.Contains(got, want) || want == "" && strings.Contains(got, "gRPC") {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
