package xdsconn

import (
	"context"
	"iter"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"supercluster/internal/base/lifecycle"
)

// gRPC's keepalive takes 13 s to notice a hung server, so a client that must leave it sooner checks it itself.
const (
	checkInterval = 2 * time.Second
	checkTimeout  = 3 * time.Second
	// checkHeadStart is how long the first server of a round may take before the others are checked too.
	checkHeadStart = 250 * time.Millisecond
)

// Candidate is a server in one round over all regions.
type Candidate struct {
	Server string
	// Own is set if it belongs to the first region.
	Own bool
}

// Round yields each server once, region by region, with an error if it does not respond. turn selects the first server
// of each region. Unless connected soon returns true, the later servers are checked in advance, so hung servers delay a round by
// one timeout in total.
func (d Dialer) Round(ctx context.Context, regions [][]string, turn int, connected func() bool) iter.Seq2[Candidate, error] {
	return func(yield func(Candidate, error) bool) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var all []Candidate
		var starts []func()
		var results []chan error
		for region, servers := range regions {
			for n := range servers {
				server, result := servers[(turn+n)%len(servers)], make(chan error, 1)
				start := sync.OnceFunc(func() { running.Go(func() { result <- d.check(ctx, server) }) })
				all, starts, results = append(all, Candidate{Server: server, Own: region == 0}), append(starts, start), append(results, result)
			}
		}
		running.Go(func() {
			if lifecycle.Sleep(ctx, checkHeadStart) && !connected() {
				for _, start := range starts {
					start()
				}
			}
		})
		for n, next := range all {
			starts[n]()
			if !yield(next, <-results[n]) {
				return
			}
		}
	}
}

func (d Dialer) check(ctx context.Context, server string) error {
	conn, err := d.Connect(server)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	return responds(ctx, conn)
}

// responds fails if a server is down or hangs. Whether it can serve the client is decided on the stream.
func responds(ctx context.Context, conn *grpc.ClientConn) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	_, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
	if code := status.Code(err); code == codes.DeadlineExceeded || code == codes.Unavailable {
		return err
	}
	return nil
}

// AwaitFailure returns when a server has stopped responding, or ctx has ended.
func AwaitFailure(ctx context.Context, conn *grpc.ClientConn) error {
	for lifecycle.Sleep(ctx, checkInterval) {
		if err := responds(ctx, conn); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Receive passes the messages of a stream to a channel, until the stream or ctx ends.
func Receive[M any](ctx context.Context, next func() (M, error), to chan<- M) error {
	for {
		m, err := next()
		if err != nil {
			return err
		}
		select {
		case to <- m:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
