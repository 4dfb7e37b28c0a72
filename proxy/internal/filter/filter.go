// Package filter defines how the built-in proxy applies policies. Each package below it builds the filters for one
// kind of policy when a route is compiled. A route without policies has no filters, and pays nothing for them.
//
// Filters are safe for concurrent use. Builders and scopes are used by one goroutine at a time.
package filter

import (
	"log/slog"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
	"supercluster/xds/envoyconf"
)

// Next passes a request on, and returns the response as soon as its headers are known.
type Next func(*message.Request) *message.Response

// Filter applies a policy. It calls next at most once, on its own goroutine. It never returns nil, and it closes a
// response that it replaces.
type Filter func(r *message.Request, next Next) *message.Response

// Builder returns a filter, or nil if the policies do not need it. After an error, the route returns 503.
type Builder func(p *pb.BuiltinPolicies, s *Scope) (Filter, error)

// Chain passes requests through some filters, in order, and then to last.
func Chain(filters []Filter, last Next) Next {
	for _, f := range slices.Backward(filters) {
		next := last
		last = func(r *message.Request) *message.Response { return f(r, next) }
	}
	return last
}

// Scope is the lifetime of some filters. The zero value is ready to use.
type Scope struct {
	// Host is the name of the virtual host that the filters belong to.
	Host    string
	release []func()
}

// OnRelease calls f once the filters have been replaced. Their successors are built first, so state that both hold
// survives the change. Requests may still be passing the old filters.
func (s *Scope) OnRelease(f func()) { s.release = append(s.release, f) }

// Release ends the scope.
func (s *Scope) Release() {
	for _, f := range s.release {
		f()
	}
	s.release = nil
}

// Env is the parts of the proxy that filters use.
type Env struct {
	// DataDir is empty if the proxy keeps nothing on disk.
	ID, DataDir string
	Clusters    *upstream.Set
	// Paths are the directories from which files may be served.
	Paths   envoyconf.AllowedPaths
	Log     *slog.Logger
	Metrics prometheus.Registerer
	// Servers reaches the server that configures the proxy, with the proxy's token. Calls fail with Unavailable while
	// there is none, and streams end when the proxy moves to another server. If the servers have rejected the proxy's
	// credential, a new stream fails with that error.
	Servers grpc.ClientConnInterface
}
