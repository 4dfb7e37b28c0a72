package registry

import (
	"cmp"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
)

// rejections validates messages in the text format. Each must be rejected at the field that it maps to, or accepted for "".
func rejections[M proto.Message](t *testing.T, empty M, validate func(M) error, cases map[string]string) {
	t.Helper()
	for text, field := range cases {
		m := proto.CloneOf(empty)
		if err := prototext.Unmarshal([]byte(text), m); err != nil {
			t.Fatal(text, err)
		}
		err := validate(m)
		if f, _ := fault.As(err); (err == nil) != (field == "") || err != nil && !strings.HasSuffix(f.Field, "."+field) {
			t.Errorf("%s: %v, want an error at %q", text, err, field)
		}
	}
}

func TestListener_ClientSettings(t *testing.T) {
	const tcp, udp = `port: 1 protocol: LISTENER_PROTOCOL_TCP forward {service: "a"} `, `port: 1 protocol: LISTENER_PROTOCOL_UDP forward {service: "a"} `
	rejections(t, &pb.GatewayListener{}, func(l *pb.GatewayListener) error { l.Name = "a"; return policy.NormalizeListener("l", l) }, map[string]string{
		`port: 1 trusted_networks: ["10.0.0.1/8", "::1"] client_ip_header: "X-Real-IP" idle_timeout {}`: "",
		tcp + `proxy_protocol: true trusted_networks: "10.0.0.1"`:                                       "",
		`address: "unix:/run/a.sock" proxy_protocol: true allow_clients: "10.0.0.1"`:                    "",

		tcp + `trusted_networks: "10.0.0.1"`:                   "trusted_networks",
		tcp + `normalize_slashes: true`:                        "normalize_slashes",
		tcp + `drop_underscore_headers: true`:                  "drop_underscore_headers",
		udp + `proxy_protocol: true`:                           "proxy_protocol",
		udp + `deny_clients: "10.0.0.1"`:                       "deny_clients",
		udp + `idle_timeout {}`:                                "idle_timeout",
		`port: 1 idle_timeout {nanos: 5}`:                      "idle_timeout",
		`port: 1 min_tls_version: "1.3"`:                       "min_tls_version",
		`port: 1 client_ip_header: "x-real-ip"`:                "client_ip_header",
		`port: 1 trusted_networks: "10.0.0.1" trusted_hops: 1`: "trusted_networks",
		`port: 1 allow_clients: "10.0.0.0/33"`:                 "allow_clients[0]",
		`port: 1 deny_clients: "::ffff:10.0.0.1"`:              "deny_clients[0]",
		`address: "unix:/run/a.sock" port: 80`:                 "port",
		`address: "unix:/run/a.sock" allow_clients: "::1"`:     "allow_clients",
		`address: "unix:/run/app/../a.sock"`:                   "address",
		`address: "unix:@abstract"`:                            "address",
	})
}

func TestInstance_BackupsSocketsAndExpectations(t *testing.T) {
	const http = `address: "10.0.0.1" port: 1 checks {type: CHECK_TYPE_HTTP `
	rejections(t, &pb.Instance{}, func(in *pb.Instance) error {
		in.Service = "web"
		_, err := normalInstance(in, NamespaceOf("", ""))
		return cmp.Or(checkSocketProbes(in, Write{}), err)
	}, map[string]string{
		`address: "my_app_1" port: 1 backup: true backup_order: 15`: "",
		`address: "db" port: 1`: "",
		`address: "unix:/run/a b.sock" checks {type: CHECK_TYPE_TTL}`: "",
		http + `expect_status: ["204", "300-399"] expect_body: "ok"}`: "",

		`address: "db" port: 1 backup_order: 1`:                     "backup_order",
		`address: "db" port: 1 backup: true backup_order: 16`:       "backup_order",
		`address: "unix:/run/a.sock" port: 1`:                       "port",
		`address: "unix:a.sock"`:                                    "address",
		`address: "unix:/` + strings.Repeat("a", 107) + `"`:         "address",
		`address: "unix:/run/a.sock" checks {type: CHECK_TYPE_TCP}`: "checks[0]",
		http + `expect_status: "399-300"}`:                          "expect_status[0]",
		http + `expect_status: "2xx"}`:                              "expect_status[0]",
		http + `method: "HEAD" expect_body: "ok"}`:                  "expect_body",

		`address: "db" port: 1 checks {type: CHECK_TYPE_TCP expect_body: "ok"}`: "expect_body",
	})
}

func TestResilience_ProxyCheck(t *testing.T) {
	const http = `proxy_check {type: CHECK_TYPE_HTTP `
	rejections(t, &pb.Resilience{}, policy.NormalizeResilience, map[string]string{
		`proxy_check {}`: "",
		http + `method: "options" port: "api" expect_status: "200-399"}`: "",

		`proxy_check {path: "/"}`:                        "type",
		`proxy_check {type: CHECK_TYPE_TCP path: "/"}`:   "path",
		`target {kind: TARGET_KIND_ROUTE} ` + http + `}`: "proxy_check",
		http + `send: "x"}`:                              "send",
		http + `method: "CONNECT"}`:                      "method",
		http + `port: "8008"}`:                           "port",
		http + `path: "health"}`:                         "path",
		http + `headers {key: "Host" value: "a"}}`:       "headers",
		http + `headers {key: "a" value: "b\r\nc: d"}}`:  "headers",
		http + `interval {nanos: 1}}`:                    "interval",
	})
}
