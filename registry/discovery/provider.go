package discovery

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"

	pb "supercluster/api/gen/supercluster/v1"
)

// Provider follows one source of instances.
type Provider interface {
	// Follow reports the state of the source to the sink, and then each change. It returns when ctx ends
	// or when it loses the source. The caller then calls it again, after a delay.
	Follow(ctx context.Context, sink Sink) error
}

// Sink receives the state of a source. The state consists of groups, each of which is what the source
// changes as a whole: an EndpointSlice, a Consul service, an etcd key or a DNS name. Its methods do not
// block, are safe for concurrent use, and take ownership of their arguments.
type Sink interface {
	// Replace reports the complete state, by group. Nothing is removed before the first call.
	Replace(groups map[string][]Endpoint)
	// Update reports the state of one group. A group without endpoints no longer exists.
	Update(group string, endpoints []Endpoint)
	// Contact reports that the source has responded without a change.
	Contact()
	// Problem reports why a group, or a part of it, cannot be read. An empty reason clears the problem.
	Problem(group, reason string)
}

// Keeper is implemented by the Sink that a Runner passes. It is for sources whose parts fail separately.
type Keeper interface {
	// Keep names the objects whose state is unknown. Their instances are not removed, even if they are
	// missing from the complete state. Each call replaces the previous list.
	Keep(objects []string)
}

// Endpoint is one instance in the terms of the source. The caller maps its names to valid ones.
type Endpoint struct {
	Service string
	// ID is unique within the service, and stable. An ID that is in several groups, as during a move between
	// EndpointSlices, is imported once.
	ID string
	// Object describes the endpoint's place in the source to a user, such as `pod/shop/web-0`.
	Object string
	// Address is an IP address or a host name.
	Address  string
	Port     uint32
	Ports    map[string]uint32
	Zone     string
	Weight   uint32 // 0 for the default
	Tags     []string
	Metadata map[string]string
	Health   pb.Health
	Draining bool
	// Priority is 0 for a primary endpoint. Higher values are backups, in that order.
	Priority uint32
}

// Registrar is a provider that can also register our instances in its source.
type Registrar interface {
	// Register makes the instances that this provider has registered in the source equal to the given ones.
	// It returns a *RefusedError if it has done so for all but some services.
	Register(ctx context.Context, instances []Endpoint) error
}

// RefusedError reports the services whose instances the source does not accept.
type RefusedError struct {
	// Reasons has the error of each service.
	Reasons map[string]error
	// Missing is the number of instances that are not registered as a result.
	Missing int
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the source refuses the instances of %d services", len(e.Reasons))
}

// Environment is what a provider may use to reach its source.
type Environment struct {
	// Dial connects through the address filter of health checks. A provider must not connect in any other way.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Secret returns the current value of a secret in the namespace of the discovery resource, as UTF-8 without a final line end.
	Secret func(ctx context.Context, name string) ([]byte, error)
	// TLS returns the client configuration for the given settings, which can be nil.
	TLS func(ctx context.Context, settings *pb.DiscoveryTLS) (*tls.Config, error)
	// Selects reports whether a service of the source is imported, so that a provider can skip the others.
	Selects func(service string) bool
	// Imported returns the Object of an instance that is currently imported for a service of the source, or "".
	Imported func(service string) string
	// Owner identifies this region and this discovery resource in what a Registrar writes.
	Owner string
	Log   *slog.Logger
}

// Factory returns the provider of a valid discovery resource, without contacting the source.
type Factory func(spec *pb.Discovery, env Environment) (Provider, error)
