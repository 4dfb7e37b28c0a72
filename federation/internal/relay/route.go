package relay

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// searchEvery is how long calls fail at once after no relay was found.
	searchEvery = time.Second
	// maxWays bounds the handshakes of one search.
	maxWays = 64
)

// way is the relay to which the origin sends, and a second one if the first does not reach the home either.
type way struct{ first, second [16]byte }

// waysTo returns the ways that may lead to a home. A peer that responds is never needed as the second relay.
func (r *Relay) waysTo(home [16]byte) (ways []way) {
	firsts, seconds := [][16]byte{}, [][16]byte{{}}
	for _, peer := range r.cfg.Peers() {
		switch {
		case peer == home:
		case r.cfg.Responds(peer):
			firsts = append(firsts, peer)
		default:
			seconds = append(seconds, peer)
		}
	}
	for _, second := range seconds {
		for _, first := range firsts {
			ways = append(ways, way{first, second})
		}
	}
	return ways[:min(len(ways), maxWays)]
}

// route is what an origin knows about the way to one home.
type route struct {
	home      [16]byte
	slots     chan struct{}
	searching chan struct{} // held by the one call that searches for a relay
	inVain    time.Time     // when a search last failed; guarded by searching

	mu     sync.Mutex
	via    []way        // the way in use, if any
	failed map[way]bool // ways that are tried last
}

func (r *Relay) routeTo(home [16]byte) *route {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.routes[home] == nil {
		r.routes[home] = &route{home: home, slots: make(chan struct{}, maxCalls), searching: make(chan struct{}, 1), failed: map[way]bool{}}
	}
	return r.routes[home]
}

// connect completes a handshake through the relay in use, or else searches for one.
func (r *Relay) connect(ctx context.Context, to *route) *tunnel {
	for range 3 { // the relay in use can fail, and another call can find the next one
		if current, _, _ := to.divide(r.waysTo(to.home)); len(current) > 0 {
			if t := r.race(ctx, to.home, current); t != nil {
				return t
			}
			to.fail(ctx, current[0])
		}
		if t, found := r.search(ctx, to); t != nil || !found {
			return t
		}
	}
	return nil
}

// search selects the fastest relay. It returns no tunnel if another call has found one in the meantime.
func (r *Relay) search(ctx context.Context, to *route) (_ *tunnel, found bool) {
	select {
	case to.searching <- struct{}{}:
		defer func() { <-to.searching }()
	case <-ctx.Done():
		return nil, false
	}
	current, untried, failed := to.divide(r.waysTo(to.home))
	if len(current) > 0 || time.Since(to.inVain) < searchEvery {
		return nil, len(current) > 0
	}
	for _, relays := range [][]way{untried, failed} {
		if t := r.race(ctx, to.home, relays); t != nil {
			to.use(t.via)
			return t, true
		}
	}
	if ctx.Err() == nil {
		to.inVain = time.Now()
	}
	for _, via := range untried { // one that stalls must not keep the next search from the others
		to.fail(ctx, via)
	}
	return nil, false
}

// divide groups the ways in the order in which they are tried.
func (to *route) divide(ways []way) (current, untried, failed []way) {
	to.mu.Lock()
	defer to.mu.Unlock()
	for _, n := range ways {
		switch {
		case slices.Contains(to.via, n):
			current = append(current, n)
		case to.failed[n]:
			failed = append(failed, n)
		default:
			untried = append(untried, n)
		}
	}
	return current, untried, failed
}

func (to *route) use(via way) {
	to.mu.Lock()
	defer to.mu.Unlock()
	if to.via = []way{via}; to.failed[via] {
		clear(to.failed)
	}
}

// fail puts a way last, unless the caller has canceled its call.
func (to *route) fail(ctx context.Context, via way) {
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	to.mu.Lock()
	defer to.mu.Unlock()
	if to.failed[via] = true; slices.Contains(to.via, via) {
		to.via = nil
	}
}
