package otelenv

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/test/testutil/testca"
)

// read takes variables separated by spaces, in which ~ stands for OTEL_EXPORTER_OTLP_.
func read(variables, key string) Settings {
	return Read(strings.Fields(strings.ReplaceAll(variables, "~", prefix)), key)
}

func describe(s Settings) string {
	var parts []string
	for _, e := range []*Exporter{s.Traces, s.Metrics, s.Logs} {
		if e == nil {
			parts = append(parts, "-")
			continue
		}
		text := e.URL.String()
		if e.GRPC {
			text += " grpc"
		}
		if e.TLS != nil {
			text += " tls"
		}
		if e.Gzip {
			text += " gzip"
		}
		if e.Timeout != defaultTimeout {
			text += " " + e.Timeout.String()
		}
		parts = append(parts, text)
	}
	for _, w := range s.Warnings {
		parts = append(parts, "!"+strings.Replace(w.Variable, prefix, "~", 1))
	}
	return strings.Join(parts, ", ")
}

func TestRead(t *testing.T) {
	const logs, onlyLogs = "~LOGS_ENDPOINT=http://c/l ", "-, -, http://c/l"
	for _, tt := range []struct{ variables, key, want string }{
		{"", "", "-, -, -"},
		{"~ENDPOINT= ~HEADERS=a=b ~PROTOCOL=grpc OTEL_SERVICE_NAME=x OTEL_LOGS_EXPORTER=", "", "-, -, -"},
		{"~ENDPOINT=http://c:1", "", "http://c:1/v1/traces, http://c:1/v1/metrics, http://c:1/v1/logs"},
		{"~ENDPOINT=https://c/base/ ~LOGS_ENDPOINT=http://d", "", "https://c/base/v1/traces tls, https://c/base/v1/metrics tls, http://d"},
		{"~ENDPOINT=http://c OTEL_SDK_DISABLED=TRUE", "http://k", "-, -, -"},
		{logs + "OTEL_SDK_DISABLED=1", "", onlyLogs + ", !OTEL_SDK_DISABLED"},
		{"OTEL_TRACES_EXPORTER=otlp OTEL_LOGS_EXPORTER=OTLP ~LOGS_PROTOCOL=grpc", "", "http://localhost:4318/v1/traces, -, http://localhost:4317 grpc"},
		{
			"~ENDPOINT=http://c OTEL_TRACES_EXPORTER=none OTEL_METRICS_EXPORTER=prometheus OTEL_LOGS_EXPORTER=console,otlp", "",
			"-, -, http://c/v1/logs, !OTEL_METRICS_EXPORTER, !OTEL_LOGS_EXPORTER",
		},
		{"~ENDPOINT=c:1 ~PROTOCOL=grpc ~LOGS_INSECURE=true OTEL_METRICS_EXPORTER=none", "", "https://c:1 grpc tls, -, http://c:1 grpc"},
		{"~LOGS_ENDPOINT=https://c ~PROTOCOL=grpc ~INSECURE=true", "", "-, -, https://c grpc tls"},
		{logs + "~COMPRESSION=gzip ~TIMEOUT=1 ~LOGS_TIMEOUT=1500", "", onlyLogs + " gzip 1.5s"},
		{logs + "~TIMEOUT=0", "", onlyLogs + " 596h31m23.647s"},
		{logs + "~PROTOCOL=http/json ~COMPRESSION=zstd ~TIMEOUT=5s", "", onlyLogs + ", !~COMPRESSION, !~PROTOCOL, !~TIMEOUT"},
		{"~LOGS_ENDPOINT=c:4318", "", "-, -, -, !~LOGS_ENDPOINT"},
		{"~LOGS_ENDPOINT=http://me:secret@c", "", "-, -, -, !~LOGS_ENDPOINT"},
		{"~LOGS_ENDPOINT=http://c?key=secret", "", "-, -, -, !~LOGS_ENDPOINT"},
		{"~LOGS_ENDPOINT=https://c ~CERTIFICATE=/secret", "", "-, -, -, !~CERTIFICATE"},
		{"~LOGS_ENDPOINT=https://c ~CLIENT_KEY=secret", "", "-, -, -, !~CLIENT_CERTIFICATE"},
		{logs + "~CERTIFICATE=ca.pem", "", onlyLogs + ", !~CERTIFICATE"},
		{logs + "~HEADERS=Bearer%20secret,a=secret%zz", "", onlyLogs + ", !~HEADERS, !~HEADERS"},
		{logs + "OTEL_METRIC_EXPORT_INTERVAL=1m OTEL_TRACES_SAMPLER=xray", "", onlyLogs + ", !OTEL_METRIC_EXPORT_INTERVAL, !OTEL_TRACES_SAMPLER"},
		{logs + "OTEL_TRACES_SAMPLER=traceidratio OTEL_TRACES_SAMPLER_ARG=2", "", onlyLogs + ", !OTEL_TRACES_SAMPLER_ARG"},
		{logs + "OTEL_PROPAGATORS=tracecontext,b3 OTEL_RESOURCE_ATTRIBUTES=a=b,c", "", onlyLogs + ", !OTEL_PROPAGATORS, !OTEL_RESOURCE_ATTRIBUTES"},
		{logs + "~HEADER=secret OTEL_COLLECTOR_SERVICE_HOST=10.0.0.1", "", onlyLogs + ", !~HEADER"},
		{"OTEL_CONFIG_FILE=otel.yaml", "", "-, -, -, !OTEL_CONFIG_FILE"},

		{"", "http://k", "http://k grpc 2s, -, -"},
		{"~PROTOCOL=http/protobuf ~COMPRESSION=gzip ~CERTIFICATE=/secret", "https://k", "https://k grpc tls gzip 2s, -, -, !~CERTIFICATE"},
		{"~TRACES_ENDPOINT=http://c OTEL_TRACES_EXPORTER=jaeger", "http://k", "http://k grpc 2s, -, -, !OTEL_TRACES_EXPORTER, !~TRACES_ENDPOINT"},
		{"OTEL_TRACES_EXPORTER=none", "http://k", "-, -, -"},
	} {
		s := read(tt.variables, tt.key)
		if got := describe(s); got != tt.want {
			t.Errorf("%s with the key %q:\n got %s\nwant %s", tt.variables, tt.key, got, tt.want)
		}
		if text := fmt.Sprint(s.Warnings); strings.Contains(text, "secret") {
			t.Errorf("%s: the warnings contain a secret: %s", tt.variables, text)
		}
	}
}

func TestRead_CertificateFiles(t *testing.T) {
	ca, base := testca.New(), filepath.Join(t.TempDir(), "client")
	testca.Write(base, ca.Issue())
	text, err := os.ReadFile(base + ".pem")
	if err == nil {
		err = os.WriteFile(base+".pem", []byte("\uFEFF"+strings.ReplaceAll(string(text), "\n", "\r\n")), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := Read([]string{prefix + "CERTIFICATE=" + base + ".pem", prefix + "CLIENT_CERTIFICATE=" + base + ".pem", prefix + "CLIENT_KEY=" + base + ".key"}, "http://k")
	if got := describe(s); got != "http://k grpc tls 2s, -, -" {
		t.Fatalf("with a BOM and CRLF: %s %v", got, s.Warnings)
	}
	renewed := ca.Issue()
	testca.Write(base, renewed)
	if got, err := s.Traces.TLS.GetClientCertificate(nil); err != nil || !got.Leaf.Equal(renewed.Leaf) {
		t.Errorf("a new connection does not use the renewed certificate: %v", err)
	}
}

// Valid entries are decoded exactly, whatever surrounds them, and no warning quotes an entry.
func TestRead_HeadersProperty(t *testing.T) {
	random := rand.New(rand.NewPCG(39, 6))
	for range 500 {
		want, broken := map[string]string{}, 0
		var entries []string
		for n := range random.IntN(6) {
			value := "secret"
			for range random.IntN(12) {
				value += string(rune(' ' + random.IntN(95)))
			}
			value += "x"
			escaped := url.PathEscape(value)
			if random.IntN(3) > 0 {
				want[fmt.Sprint("h", n)] = value
				entries = append(entries, fmt.Sprintf(" h%d = %s ", n, escaped))
				continue
			}
			broken++
			entries = append(entries, []string{"secret", "=" + escaped, "a b=" + escaped, "a=%0A" + escaped + "%0Ax", "a=" + escaped + "%"}[random.IntN(5)])
		}
		s := Read([]string{prefix + "HEADERS=other=1", prefix + "TRACES_HEADERS=," + strings.Join(entries, ",")}, "http://k")
		if !maps.Equal(s.Traces.Headers, want) || len(s.Warnings) != broken || strings.Contains(fmt.Sprint(s.Warnings), "secret") {
			t.Fatalf("%q: headers %q, warnings %q", entries, s.Traces.Headers, s.Warnings)
		}
	}
}
