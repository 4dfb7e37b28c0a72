package catalog

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/encoding/protojson"

	"supercluster/internal/base/fault"
)

func TestParseChecks(t *testing.T) {
	tests := []struct {
		specs []string
		want  string // the checks as JSON, one a line, or the error
	}{
		{[]string{"http:/healthz"}, `{"id":"http","type":"CHECK_TYPE_HTTP","path":"/healthz","interval":"2s","rise":1}`},
		{[]string{"http"}, `{"id":"http","type":"CHECK_TYPE_HTTP","path":"/","interval":"2s","rise":1}`},
		{[]string{"http://127.0.0.1:9001/a?b=c"}, `{"id":"http","type":"CHECK_TYPE_HTTP","path":"/a?b=c","port":9001,"interval":"2s","rise":1}`},
		{[]string{"http://10.0.0.1/"}, `{"id":"http","type":"CHECK_TYPE_HTTP","path":"/","port":80,"interval":"2s","rise":1,"address":"10.0.0.1"}`},
		{[]string{"https://a.example"}, `{"id":"https","type":"CHECK_TYPE_HTTPS","path":"/","port":443,"interval":"2s","rise":1,"address":"a.example"}`},
		{[]string{"tcp://[fd00::1]:5432"}, `{"id":"tcp","type":"CHECK_TYPE_TCP","port":5432,"interval":"2s","rise":1,"address":"fd00::1"}`},
		{[]string{"grpc://:9090/my.Service"}, `{"id":"grpc","type":"CHECK_TYPE_GRPC","path":"my.Service","port":9090,"interval":"2s","rise":1}`},
		{[]string{"h2ping:8443"}, `{"id":"h2ping","type":"CHECK_TYPE_H2PING","port":8443,"interval":"2s","rise":1}`},
		{[]string{"alias:db/db-1"}, `{"id":"alias","type":"CHECK_TYPE_ALIAS","alias":{"service":"db","instance":"db-1"}}`},
		{[]string{"external"}, `{"id":"external","type":"CHECK_TYPE_EXTERNAL"}`},
		{[]string{"alias:db"}, "must be followed by SERVICE/ID"},
		{[]string{"tcp://db:1/x"}, "only http and https checks have a path"},
		{[]string{"maintenance"}, "is not a valid check"},
		{[]string{"http:healthz"}, `path "healthz" must start with /`},
		{[]string{"http://127.0.0.1:70000/"}, "is not between 1 and 65535"},
		{[]string{"tcp"}, `{"id":"tcp","type":"CHECK_TYPE_TCP","interval":"2s","rise":1}`},
		{[]string{"tcp:9002", "tcp:9003"}, `{"id":"tcp","type":"CHECK_TYPE_TCP","port":9002,"interval":"2s","rise":1}
{"id":"tcp-2","type":"CHECK_TYPE_TCP","port":9003,"interval":"2s","rise":1}`},
		{[]string{"https:/healthz"}, `{"id":"https","type":"CHECK_TYPE_HTTPS","path":"/healthz","interval":"2s","rise":1}`},
		{[]string{"https://127.0.0.1:9443/a"}, `{"id":"https","type":"CHECK_TYPE_HTTPS","path":"/a","port":9443,"interval":"2s","rise":1}`},
		{[]string{"tls", "udp:53"}, `{"id":"tls","type":"CHECK_TYPE_TLS","interval":"2s","rise":1}
{"id":"udp","type":"CHECK_TYPE_UDP","port":53,"interval":"2s","rise":1}`},
		{[]string{"udp:x"}, "is not between 1 and 65535"},
		{[]string{"tcp:0"}, "is not between 1 and 65535"},
		{[]string{"tcp:70000"}, "is not between 1 and 65535"},
		{[]string{"grpc"}, `{"id":"grpc","type":"CHECK_TYPE_GRPC","interval":"2s","rise":1}`},
		{[]string{"grpc:my.Service"}, `{"id":"grpc","type":"CHECK_TYPE_GRPC","path":"my.Service","interval":"2s","rise":1}`},
		{[]string{"ttl:15s"}, `{"id":"ttl","type":"CHECK_TYPE_TTL","ttl":"15s"}`},
		{[]string{"ttl"}, "is not a duration such as 15s"},
		{[]string{"icmp"}, "is not a valid check"},
		{[]string{""}, "is not a valid check"},
	}
	for _, tt := range tests {
		checks, err := parseChecks("127.0.0.1", tt.specs, checkOptions{interval: 2 * time.Second, rise: 1})
		if err != nil {
			if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%q: error = %v, want %q", tt.specs, err, tt.want)
			}
			continue
		}
		var lines []string
		for _, c := range checks {
			lines = append(lines, strings.ReplaceAll(protojson.MarshalOptions{}.Format(c), " ", ""))
		}
		if got := strings.Join(lines, "\n"); got != tt.want {
			t.Errorf("%q:\n%s\nwant\n%s", tt.specs, got, tt.want)
		}
	}
}

func TestProbeFlags(t *testing.T) {
	for _, tt := range []struct{ checks, flags, want string }{
		{
			"http tcp", "--check-method=POST --check-header=A:1 --check-header=A:b:c --check-body={} --check-follow-redirects",
			`{"id":"http","type":"CHECK_TYPE_HTTP","path":"/","method":"POST","headers":[{"name":"A","value":"1"},{"name":"A","value":"b:c"}],"body":"{}","followRedirects":true}` +
				`{"id":"tcp","type":"CHECK_TYPE_TCP"}`,
		},
		{"grpc", "--check-tls", `{"id":"grpc","type":"CHECK_TYPE_GRPC","tls":{}}`},
		{"h2ping", "--check-tls --check-name=a", `{"id":"h2ping","type":"CHECK_TYPE_H2PING","tls":{"name":"a"}}`},
		{"grpc tls", "--check-name=a", `{"id":"grpc","type":"CHECK_TYPE_GRPC"}{"id":"tls","type":"CHECK_TYPE_TLS","tls":{"name":"a"}}`},
		{"grpc", "--check-name=a", "or --check-tls"},
		{"http", "--check-tls", "requires a grpc or h2ping check"},
		{"tcp", "--check-body=x", "require an http or https check"},
		{"http", "--check-header=hunter2", "header 1 is not of the form"},
	} {
		var p probeFlags
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		p.add(flags)
		checks, err := parseChecks("127.0.0.1", strings.Fields(tt.checks), checkOptions{})
		if err := errors.Join(err, flags.Parse(strings.Fields(tt.flags))); err != nil {
			t.Fatal(err)
		}
		got := ""
		if err := p.apply(nil, checks); err != nil {
			got, checks = err.Error(), nil
		}
		for _, c := range checks {
			got += strings.ReplaceAll(protojson.MarshalOptions{}.Format(c), " ", "")
		}
		if !strings.Contains(got, tt.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s %s:\n%s\nwant\n%s", tt.checks, tt.flags, got, tt.want)
		}
	}
}

func TestParsePort(t *testing.T) {
	for spec, want := range map[string]uint32{"a=0443": 443, "a=0x50/http": 80, "a=80x": 0, "a=": 0, "80": 0, "a=70000": 0} {
		if p, err := parsePort(spec); p.GetPort() != want || (err == nil) != (want != 0) {
			t.Errorf("%q: %v, %v", spec, p, err)
		}
	}
}
