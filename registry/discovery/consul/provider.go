// Package consul is the discovery provider for the services of a Consul datacenter. It can also register
// our instances there.
//
// Each service is a group. Consul limits the connections of a client, so the provider does not block on each
// service. It blocks on four lists: the services, the nodes, and the critical and warning checks. The checks name
// the services that they affect. After another change, the provider compares the index of each service, or
// reads each node if there are far fewer nodes than services.
//
// Calls of Follow must not overlap, and neither must calls of Register.
package consul

import (
	"context"
	"maps"
	"net/url"
	"strconv"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/retry"
	"supercluster/registry/discovery"
	"supercluster/registry/discovery/httpsource"
)

const (
	// concurrency limits the requests that read or write services at one time.
	concurrency    = 8
	requestTimeout = 30 * time.Second
	// waitTime is when Consul ends a blocking query. A connection that is silent for waitGrace longer is dead.
	waitTime  = 20 * time.Second
	waitGrace = 15 * time.Second
	// minInterval is the least time between two blocking queries of one list.
	minInterval = 50 * time.Millisecond
)

type provider struct {
	spec    *pb.ConsulDiscovery
	env     discovery.Environment
	address *url.URL
	// problems has the services for which a problem was reported.
	problems map[string]bool
	registrar
}

// New is the discovery.Factory for Consul. Its result is also a discovery.Registrar.
func New(spec *pb.Discovery, env discovery.Environment) (discovery.Provider, error) {
	address, err := httpsource.ParseAddress("consul.address", spec.GetConsul().GetAddress())
	if err != nil {
		return nil, err
	}
	return &provider{spec: spec.GetConsul(), env: env, address: address, problems: map[string]bool{}, registrar: newRegistrar(env.Owner)}, nil
}

// Follow implements discovery.Provider.
func (p *provider) Follow(ctx context.Context, sink discovery.Sink) error {
	c, err := p.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return newFollower(p, c, sink).run(ctx)
}

// client makes requests to one datacenter and namespace.
type client struct {
	*httpsource.Client
	scope url.Values
}

func (p *provider) connect(ctx context.Context) (*client, error) {
	config, err := p.env.TLS(ctx, p.spec.GetTls())
	if err != nil {
		return nil, err
	}
	c := &client{scope: url.Values{}, Client: httpsource.New(httpsource.Settings{
		Product: "Consul", Address: p.address, Dial: p.env.Dial, TLS: config, Token: httpsource.SecretToken(p.env.Secret, p.spec.GetTokenSecret()),
		DeniedHint: "check token_secret; importing requires service:read and node:read, and registering requires write for both",
	})}
	if dc := p.spec.GetDatacenter(); dc != "" {
		c.scope.Set("dc", dc)
	}
	if ns := p.spec.GetNamespace(); ns != "" {
		c.scope.Set("ns", ns)
	}
	return c, nil
}

// get returns the index of a response.
func (c *client) get(ctx context.Context, timeout time.Duration, path string, query url.Values, into any) (uint64, error) {
	maps.Copy(query, c.scope)
	header, err := c.Call(ctx, timeout, httpsource.Request{Path: "/v1/" + path, Query: query}, into)
	if err != nil {
		return 0, err
	}
	index, err := strconv.ParseUint(header.Get("X-Consul-Index"), 10, 64)
	if err != nil {
		return 0, c.Unexpected()
	}
	return max(index, 1), nil // a query with the index 0 would not block
}

// read makes a consistent read. In the default mode, a new leader can respond before it has applied its log.
func (c *client) read(ctx context.Context, path string, into any) (uint64, error) {
	return c.get(ctx, requestTimeout, path, url.Values{"consistent": {""}}, into)
}

// await is like read, but waits up to waitTime for an index after the given one.
func (c *client) await(ctx context.Context, path string, index uint64, into any) (uint64, error) {
	query := url.Values{"consistent": {""}, "index": {strconv.FormatUint(index, 10)}, "wait": {waitTime.String()}}
	return c.get(ctx, waitTime+waitGrace, path, query, into)
}

// list is a response of one of the lists that are watched.
type list[T any] struct {
	index uint64
	items T
}

// watchList sends each response of a list. Since it continues from the index of the last one, it also follows an
// index that goes back.
func watchList[T any](ctx context.Context, c *client, path string, index uint64, responses chan<- list[T]) (err error) {
	for {
		start := time.Now()
		var items T
		if index, err = c.await(ctx, path, index, &items); err != nil {
			return err
		}
		select {
		case responses <- list[T]{index, items}:
		case <-ctx.Done():
			return ctx.Err()
		}
		retry.Sleep(ctx, minInterval-time.Since(start))
	}
}
