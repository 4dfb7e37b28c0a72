package cluster

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"runtime"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/internal/base/fault"
)

func host(context.Context, *endpoint.Request) (endpoint.Response, error) {
	name, _ := os.Hostname() // empty if it is not known
	return endpoint.Response{Value: map[string]any{
		"CollectionTime": time.Now().UnixNano(),
		"Host":           map[string]string{"hostname": name, "os": runtime.GOOS, "kernelArch": runtime.GOARCH},
	}}, nil
}

type gauge struct {
	Name   string
	Value  uint64
	Labels map[string]string
}

// metrics returns the gauges of the Go runtime under Consul's names, or all metrics of the server under
// their own names in Prometheus' format.
func (c *cluster) metrics(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	if r.Query.Get("format") == "prometheus" {
		return c.prometheus(ctx)
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	name, _ := os.Hostname() // empty if it is not known
	gauges := []gauge{
		{Name: "alloc_bytes", Value: memory.Alloc},
		{Name: "free_count", Value: memory.Frees},
		{Name: "heap_objects", Value: memory.HeapObjects},
		{Name: "malloc_count", Value: memory.Mallocs},
		{Name: "num_goroutines", Value: uint64(max(runtime.NumGoroutine(), 0))},
		{Name: "sys_bytes", Value: memory.Sys},
		{Name: "total_gc_pause_ns", Value: memory.PauseTotalNs},
		{Name: "total_gc_runs", Value: uint64(memory.NumGC)},
	}
	for i := range gauges {
		gauges[i].Name, gauges[i].Labels = "consul."+name+".runtime."+gauges[i].Name, map[string]string{}
	}
	return endpoint.Response{Value: map[string]any{
		"Timestamp": time.Now().UTC().Round(time.Second).String(), "Gauges": gauges, "Points": []any{}, "Counters": []any{}, "Samples": []any{},
	}}, nil
}

func (c *cluster) prometheus(ctx context.Context) (endpoint.Response, error) {
	if c.Metrics == nil {
		return endpoint.Response{}, fault.New(fault.Unsupported, "this server does not serve metrics in Prometheus' format")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil)
	if err != nil {
		return endpoint.Response{}, err
	}
	out := &recorder{header: http.Header{}}
	c.Metrics.ServeHTTP(out, req)
	return endpoint.Response{Status: out.status, Encoded: out.Bytes(), ContentType: out.header.Get("Content-Type")}, nil
}

// recorder keeps the response of a handler.
type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

func (r *recorder) Header() http.Header    { return r.header }
func (r *recorder) WriteHeader(status int) { r.status = status }
