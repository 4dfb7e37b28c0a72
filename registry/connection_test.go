package registry

import (
	"fmt"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

func TestConnections_Validation(t *testing.T) {
	check := func(text string, err error, want string) {
		t.Helper()
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	for text, want := range map[string]string{
		`protocol: "grpc" tls {sni: "A.example" names: ["*.example", "::1", "spiffe://a/b"]}`: "",
		`protocol: "tcp"`:                 "connection.protocol",
		`tls {}`:                          "tls.sni",
		`tls {sni: "10.0.0.1"}`:           "tls.sni",
		`tls {sni: "a" ca: "junk"}`:       "tls.ca",
		`tls {sni: "a" names: ""}`:        "names[0]",
		`tls {sni: "a" names: "a b"}`:     "names[0]",
		`tls {sni: "a" names: "web:443"}`: "names[0]",
	} {
		for _, place := range []string{`backends {service: "a" connection {%s}}`, `service: "a" mirror {service: "b" connection {%s}}`} {
			_, err := NormalRoute(testgrpc.FromText(t, &pb.Route{}, fmt.Sprintf(`name: "a" hosts: "a" `+place, text)))
			check(text, err, want)
		}
	}
	const tcp, secure = "protocol: LISTENER_PROTOCOL_TCP ", `protocol: LISTENER_PROTOCOL_TLS certificates {certificate: "/c" key: "/k"} `
	for text, want := range map[string]string{
		tcp + `forward {backends {service: "a" namespace: "b" connection {tls {sni: "a"}}} backends {status: 500}}`: "",
		tcp + `forward {}`: "service",
		tcp + `forward {service: "a" backends {service: "a"}}`:                                          "cannot be combined",
		tcp + `forward {backends {service: "a" status: 500}}`:                                           "only with weight",
		tcp + `forward {backends {status: 200}}`:                                                        "status",
		tcp + `forward {backends {service: "a" weight: 0}}`:                                             "sum to 0",
		tcp + `forward {backends {service: "a" region: "b"}}`:                                           "region",
		tcp + `forward {backends {service: "a" request_headers {}}}`:                                    "request_headers",
		tcp + `forward {backends {service: "a" connection {protocol: "http"}}}`:                         "connection.protocol",
		tcp + `forward {service: "a" passthrough: true}`:                                                "only valid for protocol tls",
		secure + `forward {service: "a" passthrough: true}`:                                             "",
		secure + `min_tls_version: "1.3" forward {service: "a" passthrough: true}`:                      "would bypass",
		secure + `clients {accept_invalid: true} forward {service: "a"}`:                                "requires `optional`",
		`protocol: LISTENER_PROTOCOL_UDP forward {backends {service: "a" connection {tls {sni: "a"}}}}`: "not valid for protocol udp",
		`} backend_certificate: "a" listeners {name: "b" port: 2`:                                       "gateway.proxies",
	} {
		check(text, normalGateway(testgrpc.FromText(t, &pb.Gateway{}, `listeners {name: "a" port: 1 `+text+`}`)), want)
	}
}
