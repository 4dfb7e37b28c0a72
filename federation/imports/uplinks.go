package imports

import (
	"context"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/progress"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// Config is what Uplinks need.
type Config struct {
	Here    *local.Region
	Peers   *peering.Registry
	Ages    *progress.Ages
	NewLink func(cfg link.LinkConfig) (*link.Link, error)
	// Judge is called with heads that this region signed according to a peer. They may prove that this region lost data.
	Judge func(ctx context.Context, head []byte)
	// Handover is asked before records of a region are removed without being deleted. It may be nil.
	Handover func(region [16]byte) (local.Handover, error)
	// HostedAt returns the address of this server's own replica of a peer that is a group, or "". It may be nil.
	HostedAt func(peer *pb.Region) string
}

// Uplinks are this node's links to all peers. Only the leader has them. It imports channels and makes calls over them.
type Uplinks struct {
	cfg     Config
	here    *local.Region
	peers   *peering.Registry
	ages    *progress.Ages
	routes  *routes
	metrics *metrics

	mu      sync.Mutex
	uplinks map[[16]byte]*Uplink
}

// New returns Uplinks without links. Lead makes them.
func New(cfg Config) (*Uplinks, error) {
	m, err := newMetrics(cfg.Here.Meter)
	return &Uplinks{
		cfg: cfg, here: cfg.Here, peers: cfg.Peers, ages: cfg.Ages, routes: newRoutes(), metrics: m, uplinks: map[[16]byte]*Uplink{},
	}, err
}

// Lead keeps one link to each peer until ctx ends. Only the leader calls it.
func (l *Uplinks) Lead(ctx context.Context) error {
	var all sync.WaitGroup
	defer all.Wait()
	ends := map[[16]byte]context.CancelFunc{}
	defer func() {
		for _, end := range ends {
			end()
		}
	}()
	for {
		peers, changed := l.peers.List()
		now := map[[16]byte]bool{}
		for _, p := range peers {
			now[p.ID] = true
			if l.routes.setKey(p.ID, p.Doc.GetFeedKey()) && ends[p.ID] != nil {
				ends[p.ID]() // a handshake under the old keys may still be in flight
				delete(ends, p.ID)
			}
			if ends[p.ID] != nil {
				continue
			}
			one, end := context.WithCancel(ctx)
			ends[p.ID] = end
			all.Go(func() {
				if err := l.run(one, p); err != nil && one.Err() == nil {
					l.here.Log.Error("cannot maintain the link to a peer", "region", l.peers.Name(p.ID), "error", err)
				}
			})
		}
		for id, end := range ends {
			if !now[id] {
				end()
				delete(ends, id)
			}
		}
		l.redialMoved()
		if !lifecycle.Await(ctx, changed) {
			return nil
		}
	}
}

// run keeps the link to a peer until ctx ends.
func (l *Uplinks) run(ctx context.Context, p *peering.Peer) error {
	u := &Uplink{all: l, Peer: p, dialed: p.DialAddresses(), behind: map[feed.ChannelID]bool{}, late: map[feed.ChannelID]time.Time{}}
	cfg := link.LinkConfig{
		Region:    p.ID,
		Addresses: func() []string { return l.addresses(p.ID) },
		Handler:   u.handle, Extra: u.extra, Quiet: u.quiet,
	}
	if p.Doc.GetGroup() != nil { // a server whose replica is not running yet answers as its own region
		cfg.DialTimeout, cfg.BackoffMax, cfg.RefusedWait, cfg.PreferredRetry = 2*time.Second, time.Second, time.Second, time.Second
		cfg.Spread = true
	}
	kept, err := l.cfg.NewLink(cfg)
	if err != nil {
		return err
	}
	u.link = kept
	l.mu.Lock()
	l.uplinks[p.ID] = u
	l.mu.Unlock()
	var eager sync.WaitGroup
	defer eager.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	eager.Go(func() { l.beEager(ctx, kept) })
	defer func() {
		l.mu.Lock()
		if l.uplinks[p.ID] == u { // the peer may have joined again and have a new link
			delete(l.uplinks, p.ID)
		}
		l.mu.Unlock()
		l.routes.drop(p.ID)
	}()
	return kept.Run(ctx)
}

// After a refusal a link waits long before its next attempt, since usually an operator must change something. But when two regions join, the
// inviting one has the other as a peer a moment earlier, and is refused until then. So for eagerFor after each change of the peers refused links
// are tried every eagerEvery.
const (
	eagerFor   = 10 * time.Second
	eagerEvery = 250 * time.Millisecond
)

// beEager does that for one link until ctx ends.
func (l *Uplinks) beEager(ctx context.Context, kept *link.Link) {
	for {
		_, changed := l.peers.List()
		for began := time.Now(); time.Since(began) < eagerFor && lifecycle.Sleep(ctx, eagerEvery); {
			if kept.Status().State == link.Refused {
				kept.Retry()
			}
		}
		if !lifecycle.Await(ctx, changed) {
			return
		}
	}
}

// untilOffers waits before a peer is asked for its offers again: OfferEvery, or until wanted is closed because a channel has stalled. The caller
// gets wanted before the previous question, so that no stall is missed.
func (l *Uplinks) untilOffers(ctx context.Context, wanted <-chan struct{}) error {
	t := time.NewTimer(l.here.Tuning.OfferEvery)
	defer t.Stop()
	select {
	case <-t.C:
	case <-wanted:
	case <-ctx.Done():
	}
	return ctx.Err()
}

// to returns the link to a region, or nil.
func (l *Uplinks) to(region [16]byte) *Uplink {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.uplinks[region]
}

// Retry ends the pause before the next attempt to connect to a region.
func (l *Uplinks) Retry(region [16]byte) {
	if u := l.to(region); u != nil {
		u.link.Retry()
	}
}

// Redial starts a new attempt to connect to a region if its link is down, even if one is under way: QUIC waits longer and longer before it sends
// its first packets again.
func (l *Uplinks) Redial(region [16]byte) {
	if u := l.to(region); u != nil && u.ended() {
		u.link.Redial()
	}
}

// Status returns the status of the link to a region; false if this node has none.
func (l *Uplinks) Status(region [16]byte) (link.Status, bool) {
	u := l.to(region)
	if u == nil {
		return link.Status{}, false
	}
	return u.link.Status(), true
}

// Ask calls a region and returns its answer.
func (l *Uplinks) Ask(ctx context.Context, region [16]byte, method rpc.Method, payload []byte) ([]byte, error) {
	u := l.to(region)
	if u == nil {
		return nil, fault.New(fault.Unavailable, "this node has no link to region %s", l.peers.Name(region)).
			WithHint("send the request to the leader; `supercluster members` shows which node that is")
	}
	return u.Call(ctx, method, payload)
}

// Forward sends the call of a client to the home of the record that it is about, and returns the answer of that region, which may be an error.
func (l *Uplinks) Forward(ctx context.Context, region [16]byte, payload []byte) ([]byte, error) {
	u := l.to(region)
	if u == nil {
		return nil, unreachable(l.peers.Name(region), nil)
	}
	return u.forward(ctx, payload)
}

// Responds reports whether the link to a region is connected and its calls are answered.
func (l *Uplinks) Responds(region [16]byte) bool {
	u := l.to(region)
	return u != nil && !u.ended() && !u.quiet()
}

// Via returns the peer that sends a channel to this region: its home or a relay. It is false if no peer does.
func (l *Uplinks) Via(name feed.ChannelID) (peer [16]byte, ok bool) { return l.routes.through(name) }

// Newest returns the newest position of a channel that its home has signed, as far as this node knows.
func (l *Uplinks) Newest(name feed.ChannelID) record.FeedPosition {
	newest, _ := l.routes.positions(name)
	return newest
}

// NewestHead returns the newest signed head of a channel that any peer has shown, or head, which is at position here, if there is no newer one.
func (l *Uplinks) NewestHead(name feed.ChannelID, here record.FeedPosition, head []byte) []byte {
	return l.routes.shown(name, here, head)
}

// Up returns the links that are connected.
func (l *Uplinks) Up() []*Uplink {
	l.mu.Lock()
	defer l.mu.Unlock()
	var up []*Uplink
	for _, u := range l.uplinks {
		u.mu.Lock()
		if u.calls != nil {
			up = append(up, u)
		}
		u.mu.Unlock()
	}
	return up
}
