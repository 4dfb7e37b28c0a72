package config

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"supercluster/internal/base/fault"
	"supercluster/xds/resources"
	"supercluster/xds/xdsconn"
)

type (
	request   = discoveryv3.DeltaDiscoveryRequest
	response  = discoveryv3.DeltaDiscoveryResponse
	resource  = discoveryv3.Resource
	adsStream = discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResourcesClient
)

// firstResponse bounds the wait for a server, which may queue a new stream for several seconds.
const firstResponse = 20 * time.Second

var errSlow = fault.New(fault.Deadline, "the server did not deliver the configuration in time")

// follow applies the configuration of one server until the stream ends, and returns the reason.
func (c *Client) follow(ctx context.Context, server string) error {
	conn, err := c.source.dialer().Connect(server)
	if err != nil {
		return err
	}
	defer conn.Close()
	var parts sync.WaitGroup
	defer parts.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	patience := firstResponse
	if c.saved != nil {
		patience = promptResponse - time.Since(c.started)
	}
	slow := time.AfterFunc(patience, func() { end(errSlow) })
	defer slow.Stop()

	if len(c.source.Bootstrap.OtherRegions) > 0 {
		parts.Go(func() { end(xdsconn.AwaitFailure(ctx, conn)) })
	}
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	responses := make(chan *response)
	parts.Go(func() { end(xdsconn.Receive(ctx, stream.Recv, responses)) })
	defer c.state.endStream()
	defer c.servers.conn.Store(nil)
	return c.exchange(ctx, stream, responses, func() {
		slow.Stop()
		c.servers.rejection.Store(nil)
		c.servers.conn.Store(conn)
		delete(c.failures, server)
		c.state.progress.connect(server)
		c.log.Info("receiving configuration", "server", server)
		parts.Go(func() { c.keepReporting(ctx, "statistics", conn, c.sendStats) })
		// Another region would count the load as that of its own callers.
		if c.node.GetMetadata().GetFields()[resources.MetadataLoad] != nil && slices.Contains(c.source.Bootstrap.Servers, server) {
			parts.Go(func() { c.keepReporting(ctx, "load", conn, c.sendLoad) })
		}
	})
}

// exchange passes messages between a stream and the state. It calls admitted at the first response.
func (c *Client) exchange(ctx context.Context, stream adsStream, responses <-chan *response, admitted func()) error {
	node := c.node
	for {
		for _, r := range c.state.requests() {
			r.Node, node = node, nil
			if err := stream.Send(r); err != nil && !errors.Is(err, io.EOF) { // after io.EOF, Recv has the reason
				return err
			}
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.state.nextPoll():
		case <-c.state.to.Routes.Demand.Changed():
			c.state.demanded = true
		case r := <-responses:
			if !c.connected.Swap(true) {
				admitted()
			}
			if err := c.state.receive(r); err != nil {
				return err
			}
		}
		c.state.advance()
		if c.state.complete && c.Connected() {
			c.saved = nil
			c.saver.add(c.state.takeChanges())
		} else if c.saved != nil && time.Since(c.started) > promptConfiguration {
			return errSlow
		}
	}
}
