// Package testdiscovery runs a discovery provider against a server in memory, and records what it reports.
//
// It is made for tests in a bubble. A Rig is safe for concurrent use.
package testdiscovery

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/discovery"
)

// Rig is the environment and the sink of a provider.
type Rig struct {
	t        *testing.T
	listener *pipeListener

	mu       sync.Mutex
	groups   map[string][]discovery.Endpoint
	problems map[string]string
	secret   string
	dialed   []string
}

// New returns a Rig in which each secret has the value `secret-1`.
func New(t *testing.T) *Rig {
	r := &Rig{t: t, groups: map[string][]discovery.Endpoint{}, problems: map[string]string{}, secret: "secret-1"}
	r.listener = &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	t.Cleanup(func() { _ = r.listener.Close() })
	return r
}

// Listener accepts all connections of the provider.
func (r *Rig) Listener() net.Listener { return r.listener }

// Serve serves HTTP until the test ends, with TLS unless config is nil.
func (r *Rig) Serve(handler http.Handler, config *tls.Config) {
	server, listener := &http.Server{Handler: handler}, r.Listener()
	if config != nil {
		listener = tls.NewListener(listener, config)
	}
	go func() { _ = server.Serve(listener) }()
	r.t.Cleanup(func() { _ = server.Close() })
}

// Environment selects all services except `excluded`.
func (r *Rig) Environment() discovery.Environment {
	return discovery.Environment{
		Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
			r.locked(func() { r.dialed = append(r.dialed, address) })
			return r.listener.dial(ctx)
		},
		Secret: func(context.Context, string) (value []byte, _ error) {
			r.locked(func() { value = []byte(r.secret) })
			return value, nil
		},
		TLS:     func(context.Context, *pb.DiscoveryTLS) (*tls.Config, error) { return &tls.Config{}, nil },
		Selects: func(service string) bool { return service != "excluded" },
		Imported: func(service string) string {
			for _, e := range r.Endpoints() {
				if e.Service == service {
					return e.Object
				}
			}
			return ""
		},
		Owner: "dc1/default/default/old", Log: slog.New(slog.DiscardHandler),
	}
}

// Provider returns the provider of a valid resource.
func (r *Rig) Provider(factory discovery.Factory, spec *pb.Discovery) discovery.Provider {
	r.t.Helper()
	p, err := factory(spec, r.Environment())
	if err != nil {
		r.t.Fatal(err)
	}
	return p
}

// Follow runs a provider until the test ends, and returns a channel for its result.
func (r *Rig) Follow(p discovery.Provider) <-chan error {
	result, done := make(chan error, 1), make(chan struct{})
	go func() {
		defer close(done)
		err := p.Follow(r.t.Context(), r)
		r.t.Log("Follow returned:", err)
		result <- err
	}()
	r.t.Cleanup(func() { <-done })
	return result
}

// Fails waits for the result of Follow, which must be an error that contains a text and no secret.
func (r *Rig) Fails(result <-chan error, text string) {
	r.t.Helper()
	select {
	case err := <-result:
		if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "secret-1") {
			r.t.Fatalf("got the error %v, want %q", err, text)
		}
	case <-time.After(2 * time.Minute):
		r.t.Fatalf("the provider has not failed with %q", text)
	}
}

// Expect lets a second pass, and compares the endpoints with lines of the form `SERVICE/ID ADDRESS:PORT HEALTH`.
func (r *Rig) Expect(want ...string) {
	r.t.Helper()
	time.Sleep(time.Second)
	synctest.Wait()
	var got []string
	for _, e := range r.Endpoints() {
		got = append(got, fmt.Sprintf("%s/%s %s:%d %s", e.Service, e.ID, e.Address, e.Port, strings.TrimPrefix(e.Health.String(), "HEALTH_")))
	}
	slices.Sort(got)
	if want = slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		r.t.Fatalf("got the endpoints\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Endpoints returns the reported endpoints, sorted by group.
func (r *Rig) Endpoints() (all []discovery.Endpoint) {
	r.locked(func() {
		for _, group := range slices.Sorted(maps.Keys(r.groups)) {
			all = append(all, r.groups[group]...)
		}
	})
	return all
}

// Problems returns the current problems by group.
func (r *Rig) Problems() (all map[string]string) {
	r.locked(func() { all = maps.Clone(r.problems) })
	return all
}

// Dialed returns the address of each connection that was made.
func (r *Rig) Dialed() (all []string) {
	r.locked(func() { all = slices.Clone(r.dialed) })
	return all
}

// SetSecret changes the value of all secrets.
func (r *Rig) SetSecret(value string) { r.locked(func() { r.secret = value }) }

// Replace implements discovery.Sink.
func (r *Rig) Replace(groups map[string][]discovery.Endpoint) { r.locked(func() { r.groups = groups }) }

// Update implements discovery.Sink.
func (r *Rig) Update(group string, endpoints []discovery.Endpoint) {
	r.locked(func() { r.groups[group] = endpoints })
}

// Contact implements discovery.Sink.
func (r *Rig) Contact() {}

// Problem implements discovery.Sink.
func (r *Rig) Problem(group, reason string) {
	r.locked(func() {
		if r.problems[group] = reason; reason == "" {
			delete(r.problems, group)
		}
	})
}

func (r *Rig) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}
