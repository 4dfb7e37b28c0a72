package accesslog

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	collectorv1 "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/must"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func decode[M proto.Message](m M, text string) M {
	return must.Value(m, prototext.Unmarshal([]byte(text), m))
}

var quiet = slog.New(slog.DiscardHandler)

func finish(run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	must.Value(0, run(ctx))
}

func open(s *Set, config, path string) *Logs {
	c := decode(&pb.BuiltinLog{}, config)
	c.Log.To = path
	return must.Value(s.Open([]*pb.BuiltinLog{c}))
}

func exchange() (*message.Request, *message.Response) {
	r := &message.Request{Protocol: "HTTP/2", Method: "GET", Authority: "a.test", Target: "/new?secret", Start: time.Unix(1, 0)}
	r.OriginalTarget, r.Sent, r.Client = "/a b?secret", 5, netip.MustParseAddrPort("192.0.2.1:1")
	r.Route = &message.RouteInfo{Name: "web", Tenant: "acme", Namespace: "shop"}
	r.Header = message.Header{{Name: "user-agent", Value: `x"\`}, {Name: "x-bad", Value: "\n\xff"}, {Name: "x-request-id", Value: "000186a0"}} // 100,000
	return r, &message.Response{Status: 200}
}

func TestFormatsAndFilters(t *testing.T) {
	for config, want := range map[string]string{
		`tenant:"own" log{fields{key:"duration"} fields{key:"bad" value:"{header:x-bad}"}}`: `{"bad":"\u000a` + "\ufffd" + `","bytes":5,"client":"192.0.2.1",` +
			`"flags":"-","host":"a.test","method":"GET","path":"/a b","protocol":"HTTP/2","received":0,"request_id":"000186a0","route":"web",` +
			`"status":200,"tenant":"own","time":"1970-01-01T00:00:01.000Z","user_agent":"x\"\\"}`,
		`log{format:"combined"}`: `192.0.2.1 - - [01/Jan/1970:00:00:01 +0000] "GET /a\x20b HTTP/2" 200 5 "-" "x\x22\x5C"`,

		`shared:true log{format:"{tenant} {header:x-bad} {query}"}`:      "acme ? secret",
		`only_tenant:"acme" only_namespace:"shop" log{format:"{route}"}`: "web",
		`only_tenant:"acme" only_namespace:"blog" log{}`:                 "",
		`only_tenant:"other" only_namespace:"shop" log{}`:                "",
		`log{only{status:500 percent:10}}`:                               "",
		`log{format:"{route}" only{percent:10.1}}`:                       "web",
		`log{format:"{route}" only{status:200}}`:                         "web",
		`log{format:"{route}" only{status:500 slower{seconds:1}}}`:       "web",
	} {
		s, path := NewSet(nil, quiet), filepath.Join(t.TempDir(), "log")
		logs := open(s, config, path)
		r, res := exchange()
		logs.Request(r, res)
		r.Route.Unlogged = true
		logs.Request(r, res)
		finish(s.Run)
		if got := strings.TrimSuffix(string(must.Value(os.ReadFile(path))), "\n"); got != want {
			t.Errorf("%s:\n got %s\nwant %s", config, got, want)
		}
	}
}

// call is a handler, and the body of its response.
type call struct {
	message.Handler
	message.Bytes
	status string
}

func (c call) Serve(*message.Request) *message.Response {
	return &message.Response{Status: 200, Body: c}
}

func (c call) Trailer() message.Header { return message.Header{{Name: "grpc-status", Value: c.status}} }

func TestFailuresAfterChangeAndRotation(t *testing.T) {
	const config = `log{format:"{flags} {grpc_status}" only{status:500}}`
	s, path := NewSet(nil, quiet), filepath.Join(t.TempDir(), "log")
	logs := open(s, config, path)
	defer open(s, config, path).Close()
	logs.Close()
	must.Value(0, os.Rename(path, path+".1"))
	s.Reopen()
	logs.Connection(Connection{})
	logs.Connection(Connection{Failure: "UH"})
	r, _ := exchange()
	r.Header.Set("content-type", "application/grpc")
	for _, code := range []string{"0", "5", "14"} {
		res := logs.Watch(call{status: code}).Serve(r)
		_, _ = res.Body.Next()
		logs.Request(r, res)
	}
	finish(s.Run)
	if got := string(must.Value(os.ReadFile(path))); got != "UH -\n- Unavailable\n" {
		t.Errorf("got %q", got)
	}
}

func TestQueue_DropsWhenFull(t *testing.T) {
	var q queue
	for range 5 {
		q.add(make([]byte, maxQueue/2))
	}
	if len(q.pending) != maxQueue || q.dropped.Load() != 3 {
		t.Errorf("%d bytes are queued and %d entries dropped", len(q.pending), q.dropped.Load())
	}
}

type testCollector struct {
	collectorv1.UnimplementedLogsServiceServer
	records chan string
}

func (c *testCollector) Export(_ context.Context, r *collectorv1.ExportLogsServiceRequest) (*collectorv1.ExportLogsServiceResponse, error) {
	logs := r.GetResourceLogs()[0]
	for _, record := range logs.GetScopeLogs()[0].GetLogRecords() {
		c.records <- logs.GetResource().GetAttributes()[0].GetValue().GetStringValue() + "|" + record.GetBody().GetStringValue() + "|" +
			record.GetAttributes()[0].GetValue().GetStringValue()
	}
	return &collectorv1.ExportLogsServiceResponse{}, nil
}
