package limits

import (
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	// shareLife is how long the owner counts the connections of a node that does not report them again. Nodes do with each sweep.
	shareLife = 3 * sweepEvery
	// closeLag is the wait before a connection is refused. A client's next request may overtake the news that its last one ended.
	closeLag = 20 * time.Millisecond
)

// share is the connections that one node has for a key, or the tokens that one proxy has leased.
type share struct {
	open  uint32
	until time.Duration
}

// report notes at the owner how many connections a node has. It reports whether they are within the limit.
func (c *counter) report(from string, a *pb.CounterAsk, most uint32, now time.Duration) bool {
	delete(c.shares, from)
	open := a.GetOpen()
	fits := c.shared(now)+open <= most
	if !fits {
		open -= min(open, a.GetNeed())
	}
	if open > 0 {
		if c.shares == nil {
			c.shares = map[string]share{}
		}
		c.shares[from] = share{open, now + shareLife}
	}
	return fits
}

// shared returns the connections of all nodes, and forgets those of silent ones.
func (c *counter) shared(now time.Duration) (open uint32) {
	for node, s := range c.shares {
		if now >= s.until {
			delete(c.shares, node)
			continue
		}
		open += s.open
	}
	return open
}

// connect counts a connection in all of some limits or in none. After true the caller must call disconnect.
func (s *Service) connect(ctx context.Context, all []charge) (bool, error) {
	for n, x := range all {
		ok, err := s.open(ctx, x)
		if !ok {
			select {
			case <-time.After(closeLag):
				ok, err = s.open(ctx, x)
			case <-ctx.Done():
			}
		}
		if !ok {
			s.disconnect(all[:n]...)
			s.metrics.count(all[n:n+1], false, err)
			return false, err
		}
	}
	s.metrics.count(all, true, nil)
	return true, nil
}

// open counts a connection before the owner has answered, so that no later report leaves it out.
func (s *Service) open(ctx context.Context, x charge) (bool, error) {
	nodes, err := s.members()
	if err != nil {
		return false, err
	}
	owner, _ := ownersOf(x.key, nodes)
	answer := make(chan reply, 1)
	x.mu.Lock()
	c := s.counterOf(x.table, x.key)
	c.open++
	s.submit(owner, x.table, x.key, &pb.CounterAsk{Open: c.open, Need: 1}, func(r reply) { answer <- r })
	x.mu.Unlock()
	var r reply
	select {
	case r = <-answer:
	case <-ctx.Done():
		r.err = ctx.Err()
	}
	if !r.GetGranted() {
		s.disconnect(x)
	}
	return r.GetGranted(), r.err
}

func (s *Service) disconnect(all ...charge) {
	nodes, err := s.members()
	for _, x := range all {
		x.mu.Lock()
		c := x.counters[x.key]
		if c.open--; err == nil {
			owner, _ := ownersOf(x.key, nodes)
			s.submit(owner, x.table, x.key, &pb.CounterAsk{Open: c.open}, nil)
		}
		x.mu.Unlock()
	}
}
