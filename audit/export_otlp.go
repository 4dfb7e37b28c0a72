package audit

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"time"

	collector "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	logs "go.opentelemetry.io/proto/otlp/logs/v1"
	resource "go.opentelemetry.io/proto/otlp/resource/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
)

// otlpSink sends entries as OTLP log records over gRPC. It does not use the OpenTelemetry SDK, whose
// queue drops records and does not report which of them were delivered.
type otlpSink struct {
	conn     *grpc.ClientConn
	headers  metadata.MD
	resource *resource.Resource
	log      *slog.Logger
}

func newOTLPSink(cfg *Config) (*otlpSink, error) {
	env := func(name string) string {
		if cfg.Getenv == nil {
			return ""
		}
		return cmp.Or(cfg.Getenv("OTEL_EXPORTER_OTLP_LOGS_"+name), cfg.Getenv("OTEL_EXPORTER_OTLP_"+name))
	}
	u, err := url.Parse(cfg.ExportOTLP)
	if err != nil {
		return nil, fault.Field("audit.export-otlp", "is not a valid URL")
	}
	s := &otlpSink{log: cfg.Log, resource: &resource.Resource{Attributes: attributes(
		"service.name", "supercluster", "supercluster.region", cfg.RegionName, "supercluster.node", cfg.Node,
	)}}
	if s.headers, err = parseHeaders(env("HEADERS")); err != nil {
		return nil, err
	}
	transport := insecure.NewCredentials()
	if u.Scheme == "https" {
		if transport, err = collectorTLS(env); err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "cannot load the files that the OTEL_EXPORTER_OTLP_* variables name")
		}
	}
	retry := backoff.DefaultConfig
	retry.MaxDelay = 5 * time.Second
	s.conn, err = grpc.NewClient(net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "4317")), grpc.WithTransportCredentials(transport),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retry, MinConnectTimeout: exportTimeout}))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "audit.export-otlp: cannot use %s", u.Host)
	}
	return s, nil
}

func parseHeaders(text string) (metadata.MD, error) {
	headers := metadata.MD{}
	for pair := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
		name, escaped, ok := strings.Cut(pair, "=")
		value, err := url.PathUnescape(strings.TrimSpace(escaped))
		if !ok || err != nil {
			return nil, fault.New(fault.Invalid, "OTEL_EXPORTER_OTLP_HEADERS must be a comma-separated list of NAME=VALUE")
		}
		headers.Append(strings.TrimSpace(name), value)
	}
	return headers, nil
}

func collectorTLS(env func(string) string) (credentials.TransportCredentials, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if path := env("CERTIFICATE"); path != "" {
		pem, err := inputfile.ReadText(path)
		if err != nil {
			return nil, err
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fault.New(fault.Invalid, "%s contains no certificate", path)
		}
	}
	if path := env("CLIENT_CERTIFICATE"); path != "" {
		pair, err := inputfile.KeyPair(path, env("CLIENT_KEY"))
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return credentials.NewTLS(config), nil
}

func (s *otlpSink) close() { _ = s.conn.Close() } // every delivery has been confirmed

func (s *otlpSink) send(ctx context.Context, batch []byte) error {
	scope := &logs.ScopeLogs{Scope: &common.InstrumentationScope{Name: "supercluster/audit"}}
	for line := range bytes.Lines(batch) {
		scope.LogRecords = append(scope.LogRecords, logRecord(line))
	}
	resp, err := collector.NewLogsServiceClient(s.conn).Export(metadata.NewOutgoingContext(ctx, s.headers), &collector.ExportLogsServiceRequest{
		ResourceLogs: []*logs.ResourceLogs{{Resource: s.resource, ScopeLogs: []*logs.ScopeLogs{scope}}},
	})
	// The protocol forbids retrying a partial success.
	if p := resp.GetPartialSuccess(); p.GetRejectedLogRecords() > 0 {
		s.log.Error("the collector rejected audit entries", "count", p.GetRejectedLogRecords(), "error", p.GetErrorMessage())
	}
	return err
}

// logRecord returns a record whose body is the line, so that the receiver can check the chain.
func logRecord(line []byte) *logs.LogRecord {
	at, _ := parseLink(line)
	r := &logs.LogRecord{
		TimeUnixNano: uint64(at.time), ObservedTimeUnixNano: uint64(time.Now().UnixNano()), EventName: "supercluster.audit",
		SeverityNumber: logs.SeverityNumber_SEVERITY_NUMBER_INFO, SeverityText: "INFO",
		Body: stringValue(strings.ToValidUTF8(string(bytes.TrimSpace(line)), "\uFFFD")),
	}
	if bytes.Contains(line, []byte(deniedMember)) {
		r.SeverityNumber, r.SeverityText = logs.SeverityNumber_SEVERITY_NUMBER_WARN, "WARN"
	}
	return r
}

func stringValue(s string) *common.AnyValue {
	return &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: s}}
}

func attributes(pairs ...string) (all []*common.KeyValue) {
	for i := 0; i < len(pairs); i += 2 {
		all = append(all, &common.KeyValue{Key: pairs[i], Value: stringValue(pairs[i+1])})
	}
	return all
}
