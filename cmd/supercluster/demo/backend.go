package demo

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"sigs.k8s.io/yaml"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const loopback = "127.0.0.1"

//go:embed instances.yaml
var instancesYAML []byte

// backend is one instance of the shop. instances.yaml describes the fields.
type backend struct {
	Service string  `json:"service"`
	ID      string  `json:"id"`
	Region  int     `json:"region"`
	Zone    string  `json:"zone"`
	Version string  `json:"version"`
	Latency float64 `json:"latency"`
	Errors  float64 `json:"errors"`
	Health  string  `json:"health"`
	Problem string  `json:"problem"`
	Calls   string  `json:"calls"`

	in   Region
	port int
	// sidecarPort accepts calls from the mesh, and upstreamPort leads to Calls. Both are 0 without a sidecar.
	sidecarPort, upstreamPort int
}

// placeBackends assigns the instances to regions. Each region after the third gets one instance of
// the first service.
func placeBackends(regions []Region) ([]*backend, error) {
	var all []*backend
	if err := yaml.UnmarshalStrict(instancesYAML, &all); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot read the instances of the demo")
	}
	for n := 4; n <= len(regions); n++ {
		b := *all[0]
		b.ID, b.Region = fmt.Sprintf("%s-%d", b.Service, n+1), n
		all = append(all, &b)
	}
	for _, b := range all {
		b.in = regions[min(b.Region, len(regions))-1]
		if b.Health == "" {
			b.Health = "passing"
		}
	}
	return all, nil
}

// start serves on a free port until ctx ends.
func (b *backend) start(ctx context.Context, running *sync.WaitGroup) error {
	l, err := net.Listen("tcp", loopback+":0")
	if err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot open a port for the demo instance %s", b.ID)
	}
	b.port = l.Addr().(*net.TCPAddr).Port
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", b.serveHealth)
	mux.HandleFunc("/", b.serveRequest)
	server := &http.Server{
		Handler: mux, ReadTimeout: 10 * time.Second, WriteTimeout: 20 * time.Second,
		IdleTimeout: 2 * time.Hour, MaxHeaderBytes: 64 << 10, // Envoy closes idle connections after an hour
	}
	running.Go(func() { _ = server.Serve(l) })
	running.Go(func() {
		<-ctx.Done()
		_ = server.Close()
	})
	return nil
}

func (b *backend) serveHealth(w http.ResponseWriter, _ *http.Request) {
	switch b.Health {
	case "warning":
		http.Error(w, b.Problem, http.StatusTooManyRequests)
	case "critical":
		http.Error(w, b.Problem, http.StatusServiceUnavailable)
	default:
		_, _ = fmt.Fprintln(w, "ok")
	}
}

// serveRequest responds with the identity of the instance, after a log-normal delay.
func (b *backend) serveRequest(w http.ResponseWriter, r *http.Request) {
	delay := b.Latency * min(math.Exp(0.5*rand.NormFloat64()), 8)
	if !lifecycle.Sleep(r.Context(), time.Duration(delay*float64(time.Millisecond))) {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if 100*rand.Float64() < b.Errors {
		w.WriteHeader(http.StatusInternalServerError)
	}
	_ = json.NewEncoder(w).Encode(map[string]string{
		"service": b.Service, "instance": b.ID, "region": b.in.Name, "version": b.Version,
	})
}
