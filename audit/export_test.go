package audit

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	collector "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	logs "go.opentelemetry.io/proto/otlp/logs/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"supercluster/test/testutil/bubble"
)

func (n *node) contents() (all []byte) {
	for _, path := range n.files() {
		data, err := os.ReadFile(path)
		must(n.t, err)
		all = append(all, data...)
	}
	return all
}

func TestExportFile_SurvivesOutageRotationAndRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "later", "audit.jsonl")
		n := newNode(t, newFakeRegion(t), "n1", fiveToAFile, func(c *Config) { c.ExportFile = path })
		n.record(1, 7)
		if time.Sleep(time.Second); n.counts.fileFailing.Load() != 1 {
			t.Error("an export to a missing directory does not fail")
		}
		must(t, os.Mkdir(filepath.Dir(path), 0o700))
		time.Sleep(time.Second)
		synctest.Wait()
		must(t, os.Rename(path, path+".1"))
		n.record(8, 9)
		n.stop()
		n.start()
		n.record(10, 12)
		n.stop()
		rotated, err := os.ReadFile(path + ".1")
		must(t, err)
		current, err := os.ReadFile(path)
		if must(t, err); !bytes.Equal(append(rotated, current...), n.contents()) || bytes.Count(current, []byte("\n")) != 5 {
			t.Errorf("exported:\n%s\n%s", rotated, current)
		}
	})
}

// receiver is an OTLP logs receiver that is unavailable for its first request.
type receiver struct {
	collector.UnimplementedLogsServiceServer
	calls    atomic.Int64
	received chan *logs.ResourceLogs
}

func (r *receiver) Export(ctx context.Context, req *collector.ExportLogsServiceRequest) (*collector.ExportLogsServiceResponse, error) {
	if r.calls.Add(1) == 1 || !slices.Equal(metadata.ValueFromIncomingContext(ctx, "api-key"), []string{"a b"}) {
		return nil, status.Error(codes.Unavailable, "try again")
	}
	r.received <- req.GetResourceLogs()[0]
	return &collector.ExportLogsServiceResponse{}, nil
}

func TestExportOTLP(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	r, server := &receiver{received: make(chan *logs.ResourceLogs, 10)}, grpc.NewServer()
	collector.RegisterLogsServiceServer(server, r)
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()
	n := newNode(t, newFakeRegion(t), "n1", func(c *Config) {
		c.ExportOTLP = "http://" + listener.Addr().String()
		c.Getenv = func(name string) string {
			return map[string]string{"OTEL_EXPORTER_OTLP_HEADERS": "api-key=a%20b"}[name]
		}
	})
	n.record(1, 2)
	n.Record(&Entry{Denied: true})
	var records []*logs.LogRecord
	for len(records) < 3 {
		select {
		case got := <-r.received:
			if records = append(records, got.GetScopeLogs()[0].GetLogRecords()...); got.GetResource().GetAttributes()[2].GetValue().GetStringValue() != "n1" {
				t.Errorf("resource: %v", got.GetResource())
			}
		case <-time.After(time.Minute):
			t.Fatalf("received only %d records", len(records))
		}
	}
	n.stop()
	var bodies string
	for _, record := range records {
		bodies += record.GetBody().GetStringValue() + "\n"
	}
	if bodies != string(n.contents()) || records[0].GetSeverityText() != "INFO" || records[2].GetSeverityText() != "WARN" || records[0].GetTimeUnixNano() == 0 {
		t.Errorf("records: %v", records)
	}
}
