package link

import (
	"context"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// failoverEvery is how often a link checks whether to switch to another server of its peer.
const failoverEvery = time.Second

// overlapAfter is the pause before the next attempt begins, if the servers of a peer are spread over regions.
const overlapAfter = 100 * time.Millisecond

// preferredRetry is the default pause after an attempt to reach the preferred server.
const preferredRetry = 30 * time.Second

// failover switches the link to another server of the peer if the current one does not respond, or if another one is
// preferred. It connects to the new server first, and then closes the connection in use; Run continues with the new one.
func (l *Link) failover(ctx context.Context, c *Conn, address string) {
	tick := time.NewTicker(failoverEvery)
	defer tick.Stop()
	for lifecycle.Await(ctx, tick.C) {
		var next *Conn
		var at string
		var why error
		if l.quiet() {
			next, at = l.dialOther(ctx, address)
			why = fault.New(fault.Unavailable, "the server stopped responding, but another server in its region responds")
		} else if at = l.preferredAddress(address); at != "" {
			next = l.dialPreferred(ctx, at)
			why = fault.New(fault.Unavailable, "another server is the leader of the region")
		}
		if next == nil {
			continue
		}
		l.mu.Lock()
		l.replacement, l.replacementAt = next, at
		l.mu.Unlock()
		c.Close(why)
		return
	}
}

func (l *Link) quiet() bool { return l.cfg.Quiet != nil && l.cfg.Quiet() }

// dialOther tries the other servers of the peer while the current one does not respond. A crashed server is detected by
// QUIC only after Limits.Idle, when another one may have taken over long before. If the network is down, no server answers,
// and the current connection is kept.
func (l *Link) dialOther(ctx context.Context, address string) (next *Conn, at string) {
	all := l.cfg.Addresses()
	after := slices.Index(all, address) + 1 // in turn, or the link could alternate between two servers of a minority
	others := slices.DeleteFunc(slices.Concat(all[after:], all[:after]), func(other string) bool { return other == address })
	next, at = l.dialFirst(ctx, others)
	if next != nil && !l.quiet() { // the current server responds again: only the network was interrupted
		next.Close(nil)
		return nil, ""
	}
	return next, at
}

// dialFirst tries the addresses in order, and returns the first connection, or nil.
func (l *Link) dialFirst(ctx context.Context, addresses []string) (first *Conn, at string) {
	ctx, connected := context.WithCancel(ctx)
	defer connected()
	var mu sync.Mutex
	var attempts sync.WaitGroup
	for i := 0; i < len(addresses) && ctx.Err() == nil; i++ {
		turn, next := context.WithCancel(ctx)
		attempts.Go(func() {
			defer next()
			c, _, err := l.attempt(ctx, addresses[i], l.cfg.DialTimeout)
			mu.Lock()
			defer mu.Unlock()
			if err == nil && first == nil {
				first, at = c, addresses[i]
				connected()
			} else if err == nil {
				c.Close(nil)
			}
		})
		if l.cfg.Spread {
			lifecycle.Sleep(turn, overlapAfter)
		} else {
			<-turn.Done()
		}
	}
	attempts.Wait()
	return first, at
}

// Prefer names the address of the peer's best server; empty means any. The link switches to it as soon as it can, but not
// while it has a backlog, which switching would delay.
func (l *Link) Prefer(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if address != l.preferred {
		l.preferred, l.preferAfter = address, time.Time{}
	}
}

// preferredAddress returns the address to switch to, or "" to stay at the current one.
func (l *Link) preferredAddress(address string) string {
	l.mu.Lock()
	to, due := l.preferred, !time.Now().Before(l.preferAfter)
	stay := to == "" || to == address || l.backlog && !l.cfg.Spread || !due
	l.mu.Unlock()
	if stay || !slices.Contains(l.cfg.Addresses(), to) {
		return ""
	}
	return to
}

// dialPreferred connects to the preferred server. It returns nil if that fails, or if the server is no longer preferred by
// then.
func (l *Link) dialPreferred(ctx context.Context, address string) *Conn {
	next, _, err := l.attempt(ctx, address, l.cfg.DialTimeout)
	l.mu.Lock()
	l.preferAfter = time.Now().Add(l.cfg.PreferredRetry)
	preferred := l.preferred == address
	l.mu.Unlock()
	switch {
	case err != nil:
		l.log.Debug("the leader of a region is unreachable", "address", address, "error", err)
		return nil
	case !preferred:
		next.Close(nil)
		return nil
	}
	return next
}

// takeReplacement returns the connection that failover made, if any, and clears it.
func (l *Link) takeReplacement() (c *Conn, address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c, address = l.replacement, l.replacementAt
	l.replacement, l.replacementAt = nil, ""
	return c, address
}

// hasReplacement reports whether failover made a connection that is not in use yet.
func (l *Link) hasReplacement() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.replacement != nil
}
