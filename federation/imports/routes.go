package imports

import (
	"bytes"
	"context"
	"sync"
	"time"

	"supercluster/federation/feed"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// routes decides through which peer each channel is imported. The home of a channel is preferred. Another peer relays it while there is no link to the
// home, or while the home does not answer.
type routes struct {
	mu     sync.Mutex
	route  map[feed.ChannelID]*route
	keys   map[[16]byte][]byte // the feed key of each region, which has signed the heads in route
	wanted chan struct{}       // closed and replaced when a channel stalls, so that other peers are asked for it
}

// route is the state of one channel.
type route struct {
	via      [16]byte  // the peer that sends the channel; zero if none does
	claim    *claim    // of via
	orphaned time.Time // since when no peer sends it
	quiet    bool      // via does not answer
	held     time.Time // until when the home may not take the channel back, after it stalled
	moved    time.Time // when records of the channel were applied last
	brought  bool      // whether via has sent any since it has the claim
	newest   record.FeedPosition
	proof    []byte // the signed head with position newest
	have     record.FeedPosition
	contrary []byte // a signed head that contradicts the imported records: a clone of the home signed it
	against  uint64 // the incarnation of contrary
}

// holdTimes, in units of Tuning.RelayAfter, is how long a relay keeps a channel that it took from a stalled home, and how long a relay may send nothing
// before another one with newer records replaces it. That bounds how often an unstable link moves a channel. The home itself replaces an idle
// relay sooner (see patience): when a server fails to which several regions were connected, each of them may choose another as relay although none
// has newer records.
const holdTimes = 2

func newRoutes() *routes {
	return &routes{route: map[feed.ChannelID]*route{}, keys: map[[16]byte][]byte{}, wanted: make(chan struct{})}
}

func (r *routes) of(name feed.ChannelID) *route {
	at := r.route[name]
	if at == nil {
		at = &route{orphaned: time.Now()}
		r.route[name] = at
	}
	return at
}

// claim is the exclusive right to import a channel.
type claim struct {
	r    *routes
	name feed.ChannelID
	// urged asks the puller for a probe before the next regular one.
	urged chan struct{}

	mu     sync.Mutex
	cancel context.CancelFunc
	gone   bool
}

// claim returns the right to import a channel through a peer that offers it up to a position, and revokes the previous one. It is false if the channel
// stays with the peer that has it now.
func (r *routes) claim(name feed.ChannelID, via [16]byte, offered record.FeedPosition, relayAfter time.Duration, now time.Time) (*claim, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.of(name)
	if at.via == via || !at.free(name, via, offered, relayAfter, now) {
		return nil, false
	}
	if at.quiet && at.via == name.Region {
		at.held = now.Add(holdTimes * relayAfter)
	}
	if at.claim != nil {
		at.claim.revoke()
	}
	c := &claim{r: r, name: name, urged: make(chan struct{}, 1)}
	at.via, at.claim, at.quiet, at.moved, at.brought = via, c, false, now, false
	return c, true
}

// free reports whether a peer may replace the one that sends the channel now.
func (at *route) free(name feed.ChannelID, via [16]byte, offered record.FeedPosition, relayAfter time.Duration, now time.Time) bool {
	switch {
	case via == name.Region && offered.After(at.have) && now.Sub(at.moved) >= at.patience(relayAfter):
		return true
	case via == name.Region:
		return at.via == [16]byte{} || at.quiet || !now.Before(at.held)
	case at.via == [16]byte{}:
		return now.Sub(at.orphaned) >= relayAfter
	case at.quiet:
		return !at.have.After(offered)
	case at.via == name.Region:
		return false
	default:
		return offered.After(at.have) && now.Sub(at.moved) >= holdTimes*relayAfter
	}
}

// patience is how long a relay may send nothing until the home takes the channel back, if the home has newer records. It is half as long for a relay
// that has not sent anything yet. It is not 0, because a home that stalled a moment ago may offer records and still not send them.
func (at *route) patience(relayAfter time.Duration) time.Duration {
	if !at.brought {
		return relayAfter / 2
	}
	return relayAfter
}

// falls records whether the peer that sends the channel has stopped answering.
func (c *claim) falls(quiet bool) {
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	at := c.r.of(c.name)
	if at.claim != c || at.quiet == quiet {
		return
	}
	if at.quiet = quiet; quiet {
		close(c.r.wanted)
		c.r.wanted = make(chan struct{})
	}
}

// urge has a channel probed now, if a peer sends it.
func (r *routes) urge(name feed.ChannelID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.of(name).claim; c != nil {
		lifecycle.Wake(c.urged)
	}
}

// wants returns a Go channel that is closed when other peers should be asked for their offers.
func (r *routes) wants() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.wanted
}

// context returns a context that ends when the claim is revoked.
func (c *claim) context(parent context.Context) context.Context {
	ctx, cancel := context.WithCancel(parent)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cancel = cancel
	if c.gone {
		cancel()
	}
	return ctx
}

func (c *claim) revoke() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.gone = true
	if c.cancel != nil {
		c.cancel()
	}
}

// release gives the claim up.
func (c *claim) release() {
	c.revoke()
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	if at := c.r.of(c.name); at.claim == c { // otherwise there is a newer claim, which stays
		at.vacate()
	}
}

// vacate records that no peer sends the channel. The caller holds the lock.
func (at *route) vacate() {
	at.via, at.claim, at.quiet, at.orphaned = [16]byte{}, nil, false, time.Now()
}

// drop revokes all claims of a peer whose connection ended.
func (r *routes) drop(via [16]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, at := range r.route {
		if at.via == via {
			at.claim.revoke()
			at.vacate()
		}
	}
}

// setKey records the feed key of a region and reports whether it replaces another one. In that case,
// it forgets the heads that the old key has signed, and ends the imports that are in progress.
func (r *routes) setKey(region [16]byte, key []byte) (replaced bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before, known := r.keys[region]
	if r.keys[region] = key; !known || bytes.Equal(before, key) {
		return false
	}
	for name, at := range r.route {
		if name.Region == region {
			if at.claim != nil {
				at.claim.revoke()
			}
			delete(r.route, name)
		}
	}
	return true
}

// connected lets a region with a new connection take its channels back from relays at once.
func (r *routes) connected(region [16]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, at := range r.route {
		if name.Region == region {
			at.held = time.Time{}
		}
	}
}

// head stores a signed head of a channel if it is newer than the known one.
func (r *routes) head(name feed.ChannelID, p record.FeedPosition, signed []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if at := r.of(name); p.After(at.newest) {
		at.newest, at.proof = p, bytes.Clone(signed)
	}
}

// contradicts stores a signed head that contradicts the imported records.
func (r *routes) contradicts(name feed.ChannelID, p record.FeedPosition, signed []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.of(name)
	at.contrary, at.against = bytes.Clone(signed), p.Incarnation
}

// unknownTo returns signed heads of a channel that its home does not seem to know, judging by the position that it offers.
func (r *routes) unknownTo(name feed.ChannelID, offered record.FeedPosition) (heads [][]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.route[name]
	if at == nil {
		return nil
	}
	if at.newest.After(offered) {
		heads = append(heads, at.proof)
	}
	if at.contrary != nil && at.against >= offered.Incarnation {
		heads = append(heads, at.contrary)
	}
	return heads
}

// shown returns the newest signed head of a channel, or head, which is at position here, if that is the newest.
func (r *routes) shown(name feed.ChannelID, here record.FeedPosition, head []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if at := r.route[name]; at != nil && at.newest.After(here) {
		return at.proof
	}
	return head
}

// incarnation returns the newest known incarnation of a region.
func (r *routes) incarnation(region [16]byte) (newest uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, at := range r.route {
		if name.Region == region {
			newest = max(newest, at.newest.Incarnation)
		}
	}
	return newest
}

// applied stores the position that a channel has reached here.
func (r *routes) applied(name feed.ChannelID, p record.FeedPosition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.of(name)
	if at.have != p {
		at.have, at.moved, at.brought = p, time.Now(), true
	}
}

// moves records that a part of a snapshot was applied. The position changes only with its last part.
func (r *routes) moves(name feed.ChannelID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.of(name)
	at.moved, at.brought = time.Now(), true
}

// positions returns the newest known position of a channel at its home, and the position here.
func (r *routes) positions(name feed.ChannelID) (newest, have record.FeedPosition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.of(name)
	return at.newest, at.have
}

// direct reports whether a region sends channels of its own directly, and none of them has stalled.
func (r *routes) direct(region [16]byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	direct := false
	for name, at := range r.route {
		if name.Region == region && at.via == region {
			if at.quiet {
				return false
			}
			direct = true
		}
	}
	return direct
}

// through returns the peer that sends a channel; false if none does.
func (r *routes) through(name feed.ChannelID) (via [16]byte, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.of(name)
	return at.via, at.via != [16]byte{}
}
