package imports

import (
	"context"
	"errors"
	"sync"
	"time"

	"supercluster/federation/feed"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/state"
)

// puller imports one channel from one peer: it pulls the channel from the position that is applied here, and has the region apply what comes.
type puller struct {
	all   *Uplinks
	u     *Uplink
	in    *importStream
	name  feed.ChannelID
	claim *claim

	// whole asks for a snapshot. The log of a relay can have heads that a replaced key has signed,
	// but its snapshot ends with the newest head.
	whole  bool
	chunks uint64 // number of applied chunks of snapshots
	// defersChunks is set if the current snapshot defers its removals. exact is set once the channel is
	// known to have no deferred copies.
	defersChunks, exact bool
	// The current pull: its stamp, and whether the peer has started to answer it.
	asked  int64
	opened bool
	answer int64 // the newest stamp that the peer has returned
	credit allowance
	pace   pace

	mu     sync.Mutex
	queue  []*feed.Message
	bytes  int
	due    time.Time // since when a question to the peer is unanswered; zero if none is
	arrive chan struct{}
}

func newPuller(u *Uplink, in *importStream, name feed.ChannelID, c *claim) *puller {
	return &puller{all: u.all, u: u, in: in, name: name, claim: c, arrive: make(chan struct{}, 1)}
}

// offer queues a message. It fails if the peer exceeds its credit, which bounds the memory of the queue.
func (p *puller) offer(m *feed.Message, size int) error {
	p.u.received(m)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes+size > int(p.all.here.Tuning.Credit)+feed.MaxMessageBytes+1<<20 {
		return fault.New(fault.Denied, "region %s exceeded its flow control credit", p.all.peers.Name(p.u.Peer.ID))
	}
	p.queue, p.bytes, p.due = append(p.queue, m), p.bytes+size, time.Time{}
	lifecycle.Wake(p.arrive)
	return nil
}

// takeAll empties the queue.
func (p *puller) takeAll() []*feed.Message {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.queue
	p.queue, p.bytes = nil, 0
	return all
}

var (
	errFenced          = fault.New(fault.Unavailable, "the region is fenced")
	errRelayedSnapshot = fault.New(fault.Unsupported, "federation.relayed-snapshots is false")
)

// Pauses after failed pulls. They double from the first to the last.
const (
	firstPullWait = 50 * time.Millisecond
	lastPullWait  = 5 * time.Second
)

// run pulls the channel until ctx ends. After an error it pulls again from the position that is applied by then, so nothing is lost.
func (p *puller) run(ctx context.Context) error {
	backoff := retry.Backoff{First: firstPullWait, Max: lastPullWait}
	for ctx.Err() == nil {
		began := time.Now()
		err := p.pull(ctx)
		if ctx.Err() != nil {
			break
		}
		if kind := fault.KindOf(err); kind == fault.Corrupt || p.u.ended() {
			return err
		}
		if errors.Is(err, errFenced) {
			break // the peer offers the channel again when its fence ends; until then another peer may send it
		}
		p.whole = errors.Is(err, errRegained) || fault.Is(err, fault.Denied) && p.opened && p.u.Peer.ID != p.name.Region
		p.all.metrics.repulled(err)
		p.all.here.Log.Debug("pulling a channel again", "region", p.all.peers.Name(p.name.Region), "channel", p.name.Channel,
			"via", p.all.peers.Name(p.u.Peer.ID), "reason", err)
		if time.Since(began) > lastPullWait {
			backoff.Reset()
		}
		if !lifecycle.Sleep(ctx, backoff.Next()) {
			break
		}
	}
	if via, ok := p.all.routes.through(p.name); ok && via != p.u.Peer.ID {
		p.waits() // another peer sends the channel now
		p.u.backlog(p.name, false)
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = p.in.send(stop, &feed.Message{Type: feed.TypeStop, Region: p.name.Region, Channel: p.name.Channel}) // if it is lost, the end of the stream has the same effect
	return nil
}

// pull pulls once and applies what comes until an error. Probes ask regularly whether the copy is still equal to its source.
func (p *puller) pull(ctx context.Context) error {
	p.takeAll()
	p.opened = false
	p.credit = allowance{whole: p.all.here.Tuning.Credit}
	importer := &feed.Importer{Self: p.all.here.Identity.RegionID, Region: p.name.Region, Channel: p.name.Channel, Keys: p.all.peers.Signed}
	var ask *feed.Message
	if err := p.all.here.Read(func(r state.Reader) (err error) {
		ask, err = importer.Pull(r, p.all.ages.Stamp(), p.all.here.Tuning.Credit)
		return err
	}); err != nil {
		return err
	}
	if ask == nil {
		return fault.New(fault.NotFound, "the region is no longer known")
	}
	p.all.routes.applied(p.name, ask.Pull.Cursor)
	p.asked, ask.Pull.Whole = ask.Pull.Stamp, ask.Pull.Whole || p.whole
	if err := p.ask(ctx, ask); err != nil {
		return err
	}
	probe := time.NewTicker(p.all.here.Tuning.ProbeEvery)
	defer probe.Stop()
	for {
		select {
		case <-p.arrive:
			p.claim.falls(false)
			if err := p.apply(ctx, importer, p.takeAll()); err != nil {
				return err
			}
		case <-probe.C:
			if p.silent(time.Now()) {
				p.claim.falls(true)
			}
			if err := p.probe(ctx); err != nil {
				return err
			}
		case <-p.claim.urged:
			if err := p.probe(ctx); err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (p *puller) probe(ctx context.Context) error {
	p.u.sentProbe()
	return p.ask(ctx, &feed.Message{Type: feed.TypeProbe, Region: p.name.Region, Channel: p.name.Channel, Stamp: p.all.ages.Stamp()})
}

// ask sends a message that the peer must answer.
func (p *puller) ask(ctx context.Context, m *feed.Message) error {
	p.mu.Lock()
	if p.due.IsZero() || m.Type == feed.TypePull {
		p.due = time.Now()
	}
	p.mu.Unlock()
	return p.in.send(ctx, m)
}

// quietProbes is the number of unanswered probes after which the channel counts as stalled. Another peer can then send it, long before the connection
// times out.
const quietProbes = 2

// silent reports whether the channel has stalled. Time during which messages wait to be applied does not count.
func (p *puller) silent(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue) == 0 && !p.due.IsZero() && now.Sub(p.due) >= quietProbes*p.all.here.Tuning.ProbeEvery
}

// answers drops messages that still belong to the previous pull: all before the TypeOpened message with the stamp of the current one. Refusals come
// without such a message.
func (p *puller) answers(messages []*feed.Message) []*feed.Message {
	kept := messages[:0]
	for _, m := range messages {
		switch {
		case m.Type == feed.TypeOpened:
			p.opened = m.Stamp == p.asked
		case p.opened || m.Refuse != nil:
			kept = append(kept, m)
		}
	}
	return kept
}
