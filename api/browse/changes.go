package browse

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

const (
	// minGap and maxGap bound the time between two messages. The API promises one every 2 s.
	minGap = 100 * time.Millisecond
	maxGap = 1500 * time.Millisecond
	// maxChanges is the number of names in a message beyond which it reports an overflow.
	maxChanges = 1000
)

// WatchChanges streams the names of the changed records that the caller may see.
func (s *Service) WatchChanges(_ *pb.WatchChangesRequest, stream grpc.ServerStreamingServer[pb.WatchChangesResponse]) error {
	c := core.CallFrom(stream.Context()).Caller
	return s.Core.Watches.Hold(stream.Context(), c, func(ctx context.Context) error {
		ctx, cancel := context.WithCancelCause(ctx)
		var following sync.WaitGroup
		defer following.Wait()
		defer cancel(nil)

		// Reads come from the view, which can be behind the store, so the stream starts at the view.
		from, changes := s.Views.View().At(), newPending(c.Current())
		following.Go(func() {
			cancel(s.Region.Follow(ctx, from, 0, func(commits []record.Commit, at record.Positions) error {
				// The view must have the commits before a client reads them, and any revocation
				// before the commits are filtered.
				if err := s.Views.Wait(ctx, at); err != nil {
					return err
				}
				changes.add(s.Views.View(), c.Current(), commits)
				return nil
			}))
		})
		return pace(ctx, changes.ready, func() error {
			msg := changes.take(c.Current())
			msg.Age = durationpb.New(time.Duration(s.Region.Freshness().AgeNanos))
			return s.send(ctx, stream, msg)
		})
	})
}

// pace calls send at once, and then when ready is signaled or maxGap has passed, but never within
// minGap of the previous call.
func pace(ctx context.Context, ready <-chan struct{}, send func() error) error {
	for ctx.Err() == nil {
		if err := send(); err != nil {
			return err
		}
		lifecycle.Sleep(ctx, minGap)
		select {
		case <-ready:
		case <-time.After(maxGap - minGap):
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// send sends one message within SendTimeout. gRPC has no deadline for a single send, so a late one
// is left to the end of the stream, which follows the return of the handler.
func (s *Service) send(ctx context.Context, stream grpc.ServerStreamingServer[pb.WatchChangesResponse], msg *pb.WatchChangesResponse) error {
	done := make(chan error, 1)
	go func() { done <- stream.Send(msg) }()
	select {
	case err := <-done:
		return err
	case <-time.After(s.SendTimeout):
		return fault.New(fault.SlowConsumer, "the client did not read for %s", s.SendTimeout).
			WithHint("open the stream again, then read the current state")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// pending collects the changes for the next message of one stream.
type pending struct {
	// ready is signaled when there is something to send.
	ready chan struct{}

	mu sync.Mutex
	// rights is the principal as of the previous message.
	rights   *access.Principal
	changes  []*pb.RecordChange
	byName   map[name]*pb.RecordChange
	overflow bool
}

func newPending(rights *access.Principal) *pending {
	return &pending{ready: make(chan struct{}, 1), rights: rights, byName: map[name]*pb.RecordChange{}}
}

// add collects the changes of some commits that a principal may see. Other changes have no effect,
// so a busy tenant causes no overflow for the clients of another.
func (p *pending) add(v *registry.View, who *access.Principal, commits []record.Commit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range commits {
		for j := 0; j < len(commits[i].Events) && !p.overflow; j++ {
			if n, deleted, ok := visibleChange(v, who, &commits[i].Events[j]); ok {
				p.put(n, deleted)
				// Records whose tenant or namespace is already gone could not be named.
				p.overflow = p.overflow || deleted && commits[i].Events[j].Record.Key.Kind.Numbered()
			}
		}
	}
	if len(p.changes) > 0 || p.overflow || who != p.rights {
		lifecycle.Wake(p.ready)
	}
}

func (p *pending) put(n name, deleted bool) {
	switch change := p.byName[n]; {
	case change != nil:
		change.Deleted = deleted
	case len(p.changes) == maxChanges:
		p.changes, p.overflow = nil, true
	default:
		change = &pb.RecordChange{Kind: n.kind, Tenant: n.tenant, Namespace: n.namespace, Name: n.name, Deleted: deleted}
		p.changes, p.byName[n] = append(p.changes, change), change
	}
}

// take returns the next message. If the caller's roles have changed, it drops the names that were
// collected under the earlier ones.
func (p *pending) take(who *access.Principal) *pb.WatchChangesResponse {
	p.mu.Lock()
	defer p.mu.Unlock()
	msg := &pb.WatchChangesResponse{Changes: p.changes, Overflow: p.overflow}
	if who != p.rights {
		msg = &pb.WatchChangesResponse{Overflow: true, RightsChanged: true}
	}
	p.rights, p.changes, p.overflow = who, nil, false
	clear(p.byName)
	select {
	case <-p.ready:
	default:
	}
	return msg
}
