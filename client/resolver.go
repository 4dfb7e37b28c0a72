package client

import (
	"context"
	"net/url"
	"sync"

	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"

	"supercluster/internal/base/fault"
)

// Resolver returns a gRPC resolver for targets such as supercluster:///web. The query parameters port,
// tag and zone are the fields of [ServiceOptions]. Pass the result to grpc.WithResolvers.
//
// The resolver selects a load balancing policy that connects to all endpoints. It sends calls to the
// lowest priority that has a connection, in proportion to the shares.
func (c *Client) Resolver() resolver.Builder { return resolverBuilder{c} }

type resolverBuilder struct{ client *Client }

// Scheme implements resolver.Builder.
func (resolverBuilder) Scheme() string { return "supercluster" }

// Build implements resolver.Builder.
func (b resolverBuilder) Build(target resolver.Target, conn resolver.ClientConn, build resolver.BuildOptions) (resolver.Resolver, error) {
	options, err := parseTarget(target)
	if err != nil {
		return nil, err
	}
	if build.DisableServiceConfig {
		return nil, fault.New(fault.Invalid, "the resolver cannot follow priorities with grpc.WithDisableServiceConfig")
	}
	r := &serviceResolver{conn: conn, name: target.Endpoint()}
	ctx, cancel := context.WithCancel(b.client.hub.ctx)
	r.cancel = cancel
	if !b.client.hub.spawn(func() { r.run(ctx, b.client, options) }) {
		cancel()
		return nil, errClosed
	}
	return r, nil
}

func parseTarget(target resolver.Target) (options ServiceOptions, err error) {
	query, err := url.ParseQuery(target.URL.RawQuery)
	if err != nil || target.URL.Host != "" || target.Endpoint() == "" {
		return options, fault.New(fault.Invalid, "the target must have the form supercluster:///SERVICE")
	}
	fields := map[string]*string{"port": &options.Port, "tag": &options.Tag, "zone": &options.Zone}
	for key, values := range query {
		if fields[key] == nil || len(values) != 1 {
			return options, fault.New(fault.Invalid, "the target has an unknown or repeated parameter %q", key).WithHint("use port, tag or zone")
		}
		*fields[key] = values[0]
	}
	return options, nil
}

// serviceResolver passes the endpoints of one service to a gRPC channel.
type serviceResolver struct {
	conn   resolver.ClientConn
	name   string
	cancel context.CancelFunc
	// mu keeps the updates in order.
	mu sync.Mutex
}

func (r *serviceResolver) run(ctx context.Context, c *Client, options ServiceOptions) {
	for failed := (rounds{servers: 1}); ctx.Err() == nil; {
		h, err := c.WatchService(ctx, r.name, options)
		if err != nil {
			r.conn.ReportError(err)
			pause, _ := failed.fail(err)
			sleep(ctx, pause, nil)
			continue
		}
		h.OnChange(func(Service) { r.update(h) })
		r.update(h)
		<-ctx.Done()
		h.Close()
	}
}

func (r *serviceResolver) update(h *ServiceHandle) {
	r.mu.Lock()
	defer r.mu.Unlock()
	state := resolver.State{
		ServiceConfig: r.conn.ParseServiceConfig(`{"loadBalancingConfig": [{"` + balancerName + `": {}}]}`),
		Attributes:    attributes.New(serviceKey{}, r.name),
	}
	seen := map[string]bool{}
	for _, e := range h.Get().Endpoints {
		if address := e.HostPort(); !seen[address] {
			seen[address] = true
			state.Endpoints = append(state.Endpoints, resolver.Endpoint{
				Addresses: []resolver.Address{{Addr: address}}, Attributes: attributes.New(endpointKey{}, e),
			})
		}
	}
	_ = r.conn.UpdateState(state) // an error asks for another lookup, but changes are pushed
}

// ResolveNow implements resolver.Resolver. The endpoints are always current.
func (*serviceResolver) ResolveNow(resolver.ResolveNowOptions) {}

// Close implements resolver.Resolver.
func (r *serviceResolver) Close() { r.cancel() }
