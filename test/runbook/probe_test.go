package runbook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/procs"
)

// probe sends requests to both routes of one Envoy until the test ends.
type probe struct {
	region, address string
	client          *http.Client
	rounds          atomic.Int64
	failure         atomic.Pointer[error] // the first one
}

// serve starts a backend and an Envoy in a region, and keeps probing the routes.
func (r *rig) serve(region string) {
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	r.Cleanup(backend.Close)
	_, port, err := net.SplitHostPort(backend.Listener.Addr().String())
	r.Must(err)
	p := &probe{region: region, address: r.FreeAddress(), client: &http.Client{Transport: &http.Transport{}, Timeout: patience}}
	r.sh(region, fmt.Sprintf(`supercluster service register web --address 127.0.0.1 --port %s
supercluster proxy bootstrap edge-1 --listen %s --admin %s --proxy-cert tls/edge.pem --proxy-key tls/edge.key > envoy-%s.yaml`,
		port, p.address, r.FreeAddress(), region))
	bootstrap, err := os.ReadFile(r.Path("envoy-" + region + ".yaml"))
	r.Must(err)
	_, err = procs.StartEnvoy(r.Group, "envoy-"+region, r.envoy, bootstrap)
	r.Must(err)
	r.Eventually(func() error { return p.get("/open", http.StatusOK) })
	var running sync.WaitGroup
	running.Go(func() {
		defer p.client.CloseIdleConnections()
		for lifecycle.Sleep(r.Context(), 10*time.Millisecond) {
			if err := errors.Join(p.get("/open", http.StatusOK), p.get("/protected", http.StatusForbidden)); err != nil {
				p.failure.CompareAndSwap(nil, &err)
			}
			p.rounds.Add(1)
		}
	})
	r.Cleanup(running.Wait)
	r.probes = append(r.probes, p)
}

func (p *probe) get(path string, want int) error {
	request, err := http.NewRequestWithContext(context.Background(), http.MethodGet, "http://"+p.address+path, http.NoBody)
	if err != nil {
		return err
	}
	request.Host = "shop.example"
	response, err := p.client.Do(request)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != want {
		err = fmt.Errorf("the proxy in %s responded to %s with %d %q, want %d", p.region, path, response.StatusCode, body, want)
	}
	return errors.Join(err, response.Body.Close())
}

// awaitProxies waits until each Envoy is connected. One that is not keeps its last configuration,
// and so would not reveal a wrong one.
func (r *rig) awaitProxies() {
	r.Helper()
	for _, p := range r.probes {
		r.await(p.region, "proxy status edge-1", "")
	}
	r.checkRoutes()
}

// checkRoutes waits for further requests to each Envoy, and fails if any response so far was wrong.
func (r *rig) checkRoutes() {
	r.Helper()
	for _, p := range r.probes {
		goal := p.rounds.Load() + 5
		r.Eventually(func() error {
			if p.rounds.Load() < goal {
				return fmt.Errorf("the proxy in %s does not respond", p.region)
			}
			return nil
		})
		if err := p.failure.Load(); err != nil {
			r.Fatal(*err)
		}
	}
}
