package native

import (
	"context"
	"errors"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
	"supercluster/test/testutil/testgrpc"
)

func parsedResource(t *testing.T, text string) *pb.Resource {
	t.Helper()
	return testgrpc.FromText(t, &pb.Resource{}, text)
}

func TestWarnOfItems_StopsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	items := []acceptedItem{{Item: registry.Item{Message: &pb.Instance{}}}}
	if err := (&API{}).warnOfItems(ctx, memregion.New(t).View(), items); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want canceled", err)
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
