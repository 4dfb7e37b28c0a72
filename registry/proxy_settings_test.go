package registry

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

func TestProxySettings_AreValidated(t *testing.T) {
	route := func(text string) string { return `route {name: "a" hosts: "a" service: "a" ` + text + `}` }
	listener := func(text string) string { return `gateway {name: "a" listeners {name: "a" port: 80 ` + text + `}}` }
	const udp = `protocol: LISTENER_PROTOCOL_UDP forward {service: "a"} `
	cases := map[string]string{
		route(`upgrades: ["SPDY/3.1", "*"]`):                              "",
		route(`upgrades: "a, h2c"`):                                       "not the name",
		route(`upgrades: "a/"`):                                           "not the name",
		route(`upgrades: "` + strings.Repeat("a", 65) + `"`):              "not the name",
		route(strings.Repeat(`upgrades: "a" `, 17)):                       "the limit is 16",
		`route {name: "a" hosts: "a" answer {status: 200} upgrades: "a"}`: "requires `service`",
		listener(`keep_header_case: true`):                                "",
		listener(udp + `keep_header_case: true`):                          "not valid for protocol udp",
		listener(udp + `expected_responses: 0`):                           "",
		listener(udp + `expected_responses: 65536`):                       "65535",
		listener(`expected_responses: 0`):                                 "expected_responses",
		`service {name: "a" keep_header_case: true}`:                      "",
		`service {name: "a" idle_timeout {seconds: 1}}`:                   "",
		`service {name: "a" idle_timeout {}}`:                             "below the minimum",
		`service {name: "a" idle_timeout {seconds: 86401}}`:               "exceeds the maximum",

		`transform {name: "a" target {kind: TARGET_KIND_NAMESPACE} buffer_responses: false}`: "",
	}
	for _, protocol := range []string{"h2", "H2C", "h2c-14", "HTTP/2.0", "http/1.1", "TLS/1.2", "tls", "h3"} {
		cases[route(`upgrades: "`+protocol+`"`)] = "avoid routes"
	}
	for text, want := range cases {
		_, _, err := PutResourceOp(newStore(t).view, testgrpc.FromText(t, &pb.Resource{}, text), Condition{}, Write{})
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
	stored, err := NormalRoute(testgrpc.FromText(t, &pb.Resource{}, route(`upgrades: ["tcp", "SPDY/3.1", "TCP"]`)).GetRoute())
	if got := strings.Join(stored.GetUpgrades(), " "); err != nil || got != "spdy/3.1 tcp" {
		t.Errorf("stored %q, %v", got, err)
	}
}
