package config

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

// gRPC's keepalive takes 13 s to notice a hung server, so a proxy with several regions checks its server itself.
const (
	checkInterval = 2 * time.Second
	checkTimeout  = 3 * time.Second
	// checkHeadStart is how long the first server of a round may take before the others are checked too.
	checkHeadStart = 250 * time.Millisecond
)

// candidate is a server in one round over all regions.
type candidate struct {
	server string
	own    bool
	// check reports whether the server responds. Only its first call contacts the server.
	check func() error
}

// rotateRegions is rotate for a proxy with several regions. After each stream, it starts again with its own.
func (c *Client) rotateRegions(ctx context.Context) {
	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: 2 * time.Second}
	c.started = time.Now()
	for turn := rand.N(1 << 16); ctx.Err() == nil; turn++ { //nolint:gosec // it only spreads load
		if c.tryRegions(ctx, turn) {
			backoff.Reset()
		}
		c.restoreSaved(ctx)
		lifecycle.Sleep(ctx, retry.Jitter(backoff.Next()))
	}
}

// tryRegions follows the first server that accepts the proxy, and reports whether there was one. Hung servers delay it
// by one timeout in total.
func (c *Client) tryRegions(ctx context.Context, turn int) bool {
	var checks sync.WaitGroup
	defer checks.Wait()
	checking, cancel := context.WithCancel(ctx)
	defer cancel()
	all := c.candidates(checking, turn)
	for _, next := range all {
		checks.Go(func() {
			for lifecycle.Sleep(checking, checkHeadStart) && !c.Connected() {
				_ = next.check() // the loop below reports the error
			}
		})
	}
	for _, next := range all {
		err := next.check()
		began := time.Now()
		if began.Sub(c.started) >= promptResponse {
			c.restoreSaved(ctx)
		}
		if err == nil {
			err = c.follow(ctx, next.server)
		}
		admitted := c.connected.Swap(false)
		if ctx.Err() != nil {
			return false
		}
		if next.own { // another region may never have accepted the credential
			c.servers.streamEnded(admitted, err)
		}
		c.logFailure(next.server, err)
		if admitted && time.Since(began) >= stableStream {
			return true
		}
	}
	return false
}

func (c *Client) candidates(ctx context.Context, turn int) (all []candidate) {
	for region, servers := range c.source.Bootstrap.ServersByRegion() {
		for n := range servers {
			server := servers[(turn+n)%len(servers)]
			all = append(all, candidate{server, region == 0, sync.OnceValue(func() error {
				conn, err := c.source.connect(server)
				if err != nil {
					return err
				}
				defer func() { _ = conn.Close() }()
				return responds(ctx, conn)
			})})
		}
	}
	return all
}

// responds fails if a server is down or hangs. Whether it can serve the proxy is decided on the stream.
func responds(ctx context.Context, conn *grpc.ClientConn) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	if code := status.Code(err); code == codes.DeadlineExceeded || code == codes.Unavailable {
		return err
	}
	return nil
}

// awaitFailure returns when a server has stopped responding, or ctx has ended.
func awaitFailure(ctx context.Context, conn *grpc.ClientConn) error {
	for lifecycle.Sleep(ctx, checkInterval) {
		if err := responds(ctx, conn); err != nil {
			return err
		}
	}
	return ctx.Err()
}
