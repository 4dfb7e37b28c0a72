package client

import (
	"context"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// An old SeenRevision never lets a write be applied twice, but the region rejects it after 100,000 later
// request IDs. These ages are well below the time that so many writes take.
const seenRefreshAge, seenMaxAge = 50 * time.Millisecond, 250 * time.Millisecond

// sharedRevision lets concurrent writes to one server share the read of their SeenRevision.
type sharedRevision struct {
	mu sync.Mutex
	// revision is 0 if the last read has failed or was answered by another region.
	revision uint64
	received time.Time
	// reading is closed when the read in flight ends. It is nil if there is none.
	reading chan struct{}
	started time.Time
}

// get calls read, or joins the read in flight. If reuse is set, it can return a recent revision
// instead, which one caller refreshes early so that the others do not wait. Errors are not shared.
// Neither is a read that stalls, so that each caller gets its own retries and its own error.
func (s *sharedRevision) get(ctx context.Context, reuse bool, read func(context.Context) (uint64, error)) (uint64, error) {
	s.mu.Lock()
	revision, age, reading := s.revision, time.Since(s.received), s.reading
	if reuse && revision != 0 && (age < seenRefreshAge || age < seenMaxAge && reading != nil) {
		s.mu.Unlock()
		return revision, nil
	}
	if reading == nil {
		s.reading, s.started = make(chan struct{}), time.Now()
		s.mu.Unlock()
		return s.refresh(ctx, read)
	}
	remaining := seenMaxAge - time.Since(s.started)
	s.mu.Unlock()
	select {
	case <-reading:
		s.mu.Lock()
		revision = s.revision
		s.mu.Unlock()
		if revision != 0 {
			return revision, nil
		}
	case <-time.After(remaining):
	case <-ctx.Done():
	}
	return read(ctx)
}

func (s *sharedRevision) refresh(ctx context.Context, read func(context.Context) (uint64, error)) (revision uint64, err error) {
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		close(s.reading)
		s.revision, s.received, s.reading = revision, time.Now(), nil
	}()
	return read(ctx)
}

// seenRevision returns the SeenRevision for a new write. A lone write always reads it, which also finds a
// server that responds.
func (c *Client) seenRevision(ctx context.Context) (uint64, error) {
	if c.config.NoBatch || !c.regions.returned() {
		return c.readRevision(ctx)
	}
	at := c.current.Load()
	return c.seen[at].get(ctx, c.senders[at].Writing(), c.readRevision)
}

// readRevision returns the revision of the client's own region, or 0 if another region has answered.
func (c *Client) readRevision(ctx context.Context) (uint64, error) {
	r := &pb.ListTenantsResponse{}
	at, err := c.invoke(withRevisions(ctx), &unary{
		method: pb.TenantService_ListTenants_FullMethodName, reply: r, federated: true,
		request: &pb.ListTenantsRequest{PageSize: 1, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL}},
	})
	if fault.Is(err, fault.Denied) { // the write itself may be allowed
		return 0, nil
	}
	if err != nil || c.regions.of(at) != "" {
		return 0, err
	}
	c.regions.prepared(r.GetHeader().GetRevision())
	return r.GetHeader().GetRevision(), nil
}
