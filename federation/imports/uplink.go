package imports

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
)

// Uplink is the link to one peer. The channels of the peer are imported over it, and those of regions to which this one has no working link.
type Uplink struct {
	all  *Uplinks
	Peer *peering.Peer
	link *link.Link

	mu      sync.Mutex
	calls   *rpc.Caller // of the current connection; nil while there is none
	conn    *link.Conn
	current *connection
	hints   map[[16]byte][]string        // the addresses that the peer has for unreachable regions
	dialed  []string                     // the addresses of the peer when redialMoved last ran
	behind  map[feed.ChannelID]bool      // channels with a backlog
	late    map[feed.ChannelID]time.Time // when the last late answer for a channel came

	// probed is when the oldest unanswered probe of any channel was sent on this connection, or zero.
	probed time.Time
}

// handle serves a new connection until it ends.
func (u *Uplink) handle(ctx context.Context, conn *link.Conn) error {
	defer u.all.routes.drop(u.Peer.ID)
	u.all.routes.connected(u.Peer.ID)
	stream, err := conn.Open(ctx, link.ClassCalls)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	c := &connection{u: u, conn: conn, group: g, ctx: ctx, streams: map[link.Class]*importStream{}, judged: map[feed.ChannelID]verifiedOffer{}}
	calls := rpc.NewCaller(stream)
	g.Go(func() error { return calls.Run(ctx) })
	u.up(calls, c)
	defer u.up(nil, nil)
	g.Go(func() error { return c.follow(ctx, calls) })
	g.Go(func() error { return u.exchangeAddresses(ctx, calls) })
	err = g.Wait()
	calls.End(err)
	return err
}

func (u *Uplink) up(calls *rpc.Caller, c *connection) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.calls, u.current, u.conn, u.probed = calls, c, nil, time.Time{}
	if c != nil {
		u.conn = c.conn
	}
}

// quiet reports whether calls or probes remain unanswered, so that the link should try another server. One that is cut
// off from the majority of its region, or has a stalled disk, responds to calls but not to probes.
func (u *Uplink) quiet() bool {
	u.mu.Lock()
	c, probed := u.calls, u.probed
	u.mu.Unlock()
	return c != nil && (c.Silent() || !probed.IsZero() && time.Since(probed) > quietProbes*u.all.here.Tuning.ProbeEvery)
}

// sentProbe records that the server owes a response.
func (u *Uplink) sentProbe() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.probed.IsZero() {
		u.probed = time.Now()
	}
}

// received records a message of any channel. A server that may be behind still opens channels, with a negative stamp.
func (u *Uplink) received(m *feed.Message) {
	if m.Type == feed.TypeOpened || m.Batch != nil && m.Batch.Stamp < 0 {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.probed = time.Time{}
}

// ended reports whether there is no working connection.
func (u *Uplink) ended() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.conn == nil || u.conn.Err() != nil
}

// Call calls the peer. It fails at once while there is no connection.
func (u *Uplink) Call(ctx context.Context, method rpc.Method, payload []byte) ([]byte, error) {
	u.mu.Lock()
	c := u.calls
	u.mu.Unlock()
	if c == nil {
		return nil, fault.New(fault.Unavailable, "the link to region %s is down", u.all.peers.Name(u.Peer.ID)).
			WithHint("run `supercluster federation links` to see the cause")
	}
	return c.Call(ctx, method, payload)
}

// forward sends the call of a client to the peer. It returns errors of the peer unchanged. If the call or the answer is lost, the error names the
// peer and says whether the call may have had an effect.
func (u *Uplink) forward(ctx context.Context, payload []byte) ([]byte, error) {
	name := u.all.peers.Name(u.Peer.ID)
	u.mu.Lock()
	c := u.calls
	u.mu.Unlock()
	if c == nil || c.Silent() {
		return nil, unreachable(name, ErrNoLink)
	}
	sent, err := local.Encode(&pb.ForwardedCall{Sent: c.PeerTime()}) // fields that are appended to an encoded message are merged into it
	if err != nil {
		return nil, err
	}
	a, err := c.Exchange(ctx, rpc.Forward, append(payload[:len(payload):len(payload)], sent...))
	switch {
	case err == nil:
		return a.Body, a.Err
	case fault.Is(err, fault.OutcomeUnknown):
		return nil, fault.Wrap(fault.OutcomeUnknown, err, "region %q did not respond in time, or the link to it closed: the request may have been applied", name).
			WithHint("retry with the same request id, or read the record to check the outcome")
	case fault.Is(err, fault.TooLarge):
		return nil, err
	default:
		return nil, unreachable(name, errors.Join(ErrNoLink, err))
	}
}

// ErrNoLink is the cause of a forwarded call that was not sent.
var ErrNoLink = fault.New(fault.Unavailable, "the link is down")

// unreachable is the error for a region that cannot be called.
func unreachable(name string, cause error) error {
	return fault.Wrap(fault.Unavailable, cause, "region %q, the home of the requested data, is unreachable from this region; nothing was changed", name).
		WithHint("the local copy can still be read, and responses show its age; run `supercluster federation links` to see the cause")
}

// watch reports to the watchdog of the link how far a channel is, here and at its home, if it comes through this peer. The watchdog ends a connection
// on which a channel does not advance.
func (u *Uplink) watch(name feed.ChannelID) {
	if via, _ := u.all.routes.through(name); via != u.Peer.ID {
		return
	}
	head, applied := u.all.routes.positions(name)
	u.backlog(name, head.Incarnation > applied.Incarnation || head.Sequence > applied.Sequence+backlogRecords || u.slow(name))
	behind := head.Sequence
	if head.Incarnation > applied.Incarnation {
		behind = max(behind, applied.Sequence+1) // the sequences of a new incarnation may be smaller
	} else if head.Incarnation < applied.Incarnation {
		behind = applied.Sequence
	}
	u.link.Progress(name.String(), behind, applied.Sequence)
}

// backlogRecords is the number of missing records above which a channel has a backlog.
const backlogRecords = 1000

// An answer is late if it takes more than slowFactor round trips and slowMargin. Then the sender has queued more than the connection carries, which
// the receiver cannot see otherwise. The channel counts as one with a backlog for slowHold.
const (
	slowFactor = 2
	slowMargin = 100 * time.Millisecond
	slowHold   = 15 * time.Second
)

// slow reports whether an answer for a channel was late within slowHold.
func (u *Uplink) slow(name feed.ChannelID) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	at, ok := u.late[name]
	return ok && time.Since(at) < slowHold
}

// backlog records whether a channel has a backlog, and tells the link whether any has: it opens further connections then.
func (u *Uplink) backlog(name feed.ChannelID, much bool) {
	u.mu.Lock()
	if much {
		u.behind[name] = true
	} else {
		delete(u.behind, name)
	}
	some := len(u.behind) > 0
	u.mu.Unlock()
	u.link.Backlog(some)
}
