// Package insist asks any server of a region again and again until one answers: what a client does while servers die.
//
// It owns the attempts and their count, never what is asked: who repeats a write gives it a request id, so that it happens
// once. It also waits for what a region needs after a fault: a leader, and servers that have caught up. Everything may be called
// concurrently.
package insist

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

const (
	tryFor    = 1 * time.Second       // one attempt on one server
	backOff   = 20 * time.Millisecond // between attempts
	lookEvery = 10 * time.Millisecond // between looks at all servers, which need the processors
)

// Servers are those of a region and how long they are asked.
type Servers struct {
	Conns  []*grpc.ClientConn // one of each
	GiveUp time.Duration      // after it nobody knows how a write ended

	retried atomic.Int64
}

// Retried is how many attempts were not answered and repeated.
func (s *Servers) Retried() int64 { return s.retried.Load() }

// Ask tries a request on one server after another until one answers or its time is over; pick chooses one of n.
func (s *Servers) Ask(pick func(n int) int, do func(context.Context, *grpc.ClientConn) error) error {
	attempts := 0
	return wait.Poll(context.Background(), s.GiveUp, backOff, func() error {
		if attempts++; attempts > 1 {
			s.retried.Add(1)
		}
		ctx, cancel := context.WithTimeout(context.Background(), tryFor)
		defer cancel()
		return do(ctx, s.Conns[pick(len(s.Conns))])
	})
}

// statuses asks every server; nil for one that does not answer.
func (s *Servers) statuses(ctx context.Context) (all []*pb.GetStatusResponse) {
	for _, conn := range s.Conns {
		asking, cancel := context.WithTimeout(ctx, tryFor)
		status, err := pb.NewClusterServiceClient(conn).GetStatus(asking, &pb.GetStatusRequest{})
		cancel()
		if err != nil {
			status = nil
		}
		all = append(all, status)
	}
	return all
}

// Leader waits for a server that leads, and returns its index.
func (s *Servers) Leader(ctx context.Context) (found int, err error) {
	return found, procs.WaitUntil(ctx, "a leader", func(ctx context.Context) bool {
		found = slices.IndexFunc(s.statuses(ctx), func(status *pb.GetStatusResponse) bool {
			return status.GetNode() != "" && status.GetNode() == status.GetLeader()
		})
		return found >= 0
	})
}

// CaughtUp waits until all servers answer, follow one leader, and have applied what any of them had when all answered first. It fails
// when one of the processes ends.
func (s *Servers) CaughtUp(ctx context.Context, processes ...*procs.Process) error {
	target := uint64(0)
	var seen []string
	err := procs.WaitUntil(ctx, "all servers of a region", func(ctx context.Context) bool {
		leaders, low, newest := map[string]bool{}, ^uint64(0), uint64(0)
		statuses := s.statuses(ctx)
		if ctx.Err() != nil {
			return false
		}
		seen = seen[:0]
		for _, status := range statuses {
			seen = append(seen, fmt.Sprintf("(node %q, leader %q, index %d)", status.GetNode(), status.GetLeader(), status.GetAppliedIndex()))
			leaders[status.GetLeader()] = true
			low, newest = min(low, status.GetAppliedIndex()), max(newest, status.GetAppliedIndex())
		}
		if len(leaders) != 1 || leaders[""] {
			time.Sleep(lookEvery)
			return false
		}
		if target == 0 {
			target = newest
		}
		return low >= target
	}, processes...)
	if err != nil {
		return fmt.Errorf("%w; waited for index %d, and last saw %v", err, target, seen)
	}
	return nil
}

// Put writes an entry, once, whatever the number of attempts.
func Put(name, value, requestID string) func(context.Context, *grpc.ClientConn) error {
	return func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewConfigServiceClient(conn).PutConfig(ctx, &pb.PutConfigRequest{
			Config:  &pb.Config{Name: name, Value: []byte(value), Format: pb.Format_FORMAT_TEXT},
			Options: &pb.WriteOptions{RequestId: requestID},
		})
		return err
	}
}
