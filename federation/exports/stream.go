package exports

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/federation/progress"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/state"
)

// maxExporters bounds the channels on one export stream.
const maxExporters = 1024

// exportStream sends a peer all channels of one class that it pulls, over one stream and the further substreams that the peer opens.
type exportStream struct {
	server *Server
	peer   [16]byte
	stream *link.Stream
	wake   chan struct{}

	out      chan outgoing // taken by whichever substream is free
	sequence uint64        // number of the next message; used by send only
	busy     time.Time     // when records were sent last; used by send only
	done     <-chan struct{}
	cancel   context.CancelFunc

	mu         sync.Mutex
	failed     error
	exporters  map[feed.ChannelID]*feed.Exporter
	replies    []*feed.Message
	substreams []*link.Stream
}

// begin serves a new export stream until it ends.
func (x *Server) begin(ctx context.Context, peer [16]byte, s *link.Stream, name feed.StreamName) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o := &exportStream{
		server: x, peer: peer, stream: s, wake: make(chan struct{}, 1), exporters: map[feed.ChannelID]*feed.Exporter{},
		out: make(chan outgoing), done: ctx.Done(), cancel: cancel,
	}
	defer o.close()
	x.streams.add(name, o)
	defer x.streams.remove(name)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return o.receive(ctx) })
	g.Go(func() error { return o.send(ctx) })
	g.Go(func() error { return o.carry(ctx, s, nil) })
	return g.Wait()
}

func (o *exportStream) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, e := range o.exporters {
		e.Close()
		o.server.tails.unpull(name)
	}
}

// drop stops sending a channel. The caller holds the lock.
func (o *exportStream) drop(name feed.ChannelID) {
	if e := o.exporters[name]; e != nil {
		e.Close()
		delete(o.exporters, name)
		o.server.tails.unpull(name)
	}
}

// receive processes the messages of the peer: pulls, credit and probes.
func (o *exportStream) receive(ctx context.Context) error {
	for {
		raw, err := o.stream.Recv(ctx)
		if err != nil {
			return err
		}
		m, err := feed.Decode(raw.Body)
		if err != nil {
			return err
		}
		if err := o.take(ctx, &m); err != nil {
			return err
		}
		lifecycle.Wake(o.wake)
	}
}

// take processes one message of the peer.
func (o *exportStream) take(ctx context.Context, m *feed.Message) error {
	name := feed.ChannelID{Region: m.Region, Channel: m.Channel}
	switch m.Type {
	case feed.TypePull:
		return o.open(ctx, name, m.Pull)
	case feed.TypeProbe:
		if !o.server.current(ctx) {
			return nil // without an answer the copy of the peer grows old, and the peer looks for another server
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	e := o.exporters[name]
	switch {
	case e == nil: // the pull was refused
	case m.Type == feed.TypeCredit:
		e.Credit(m.Credit)
	case m.Type == feed.TypeProbe:
		e.Probe(m.Stamp)
		if name.Region == o.server.here.Identity.RegionID {
			o.server.probes.Add(1)
		}
	case m.Type == feed.TypeStop:
		o.drop(name)
	default:
		return fault.New(fault.Invalid, "a receiver sent a message of unexpected type %d", m.Type)
	}
	return nil
}

// current reports whether this node has everything that its region had committed when it was called. A follower that is cut off from its region would
// otherwise present old rows as new.
func (x *Server) current(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, election.Of(x.here.Store).Extend(x.here.Tuning.ProbeEvery, 0.5))
	defer cancel()
	_, err := x.here.Store.Linearize(ctx)
	return err == nil
}

// open starts to send a channel. A pull of a channel of this region contains the last head that the peer has, which Judge checks.
func (o *exportStream) open(ctx context.Context, name feed.ChannelID, p *feed.Pull) error {
	if name.Region == o.server.here.Identity.RegionID {
		o.server.cfg.Judge(ctx, p.Head)
	}
	current := o.server.current(ctx)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.drop(name)
	if len(o.exporters) >= maxExporters {
		return fault.New(fault.Busy, "the stream already pulls %d channels, which is the limit", len(o.exporters))
	}
	return o.server.here.Read(func(r state.Reader) error {
		e, refusal, err := o.server.feed.Open(r, o.peer, p, o.server.snapshot)
		if err != nil {
			return err
		}
		if refusal != nil {
			o.replies = append(o.replies, refusal)
			return nil
		}
		if !current { // then the age is unknown until a probe is answered
			e.Probe(p.Stamp - int64(progress.NeverHeard))
		}
		o.exporters[name] = e
		o.server.tails.pull(name)
		o.replies = append(o.replies, &feed.Message{Type: feed.TypeOpened, Region: name.Region, Channel: name.Channel, Stamp: p.Stamp})
		return nil
	})
}

// snapshot pins the rows while a snapshot of a channel is sent.
func (x *Server) snapshot() (state.Reader, func()) {
	r, release, err := x.here.Store.Pin()
	if err != nil {
		return closedRows{err}, func() {}
	}
	return r, release
}

// send sends messages whenever a channel has changed or the peer has asked for something.
func (o *exportStream) send(ctx context.Context) error {
	for {
		changed := o.server.tails.changed()
		if err := o.sendAll(ctx); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-o.wake:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sendAll sends until no channel has a message left. The channels take turns, so that a long one does not delay the others.
func (o *exportStream) sendAll(ctx context.Context) error {
	for more := true; more; {
		messages, err := o.next()
		if err != nil {
			return err
		}
		more = len(messages) > 0
		for _, m := range messages {
			if err := o.hand(ctx, m); err != nil {
				return err
			}
			o.server.sent(m)
		}
	}
	return nil
}

// next returns the next message of each channel that has one.
func (o *exportStream) next() ([]*feed.Message, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	messages := o.replies
	o.replies = nil
	if len(o.exporters) == 0 {
		return messages, nil
	}
	names := make([]feed.ChannelID, 0, len(o.exporters))
	for n := range o.exporters {
		names = append(names, n)
	}
	slices.SortFunc(names, feed.ChannelID.Compare)
	now := o.server.here.Now().UnixNano()
	rest := names[:0]
	for _, n := range names {
		m, ok := o.exporters[n].NextFrom(o.server.tails.of(n))
		if !ok {
			rest = append(rest, n)
		} else if m != nil {
			messages = append(messages, m)
		}
	}
	if len(rest) == 0 {
		return messages, nil
	}
	ages := make([]int64, len(rest)) // taken before the rows, which must not be older than their age says
	for i, n := range rest {
		ages[i] = int64(o.server.ageOf(n))
	}
	err := o.server.here.Read(func(r state.Reader) error {
		for i, n := range rest {
			m, err := o.exporters[n].Next(r, now, ages[i], o.server.snapshot)
			if err != nil {
				return err
			}
			if m == nil {
				continue
			}
			if m.Type == feed.TypeRefuse {
				o.drop(n)
			}
			messages = append(messages, m)
		}
		return nil
	})
	return messages, err
}

// closedRows is a reader that fails, for a store that is closed.
type closedRows struct{ err error }

func (c closedRows) Get([]byte) ([]byte, bool, error)                 { return nil, false, c.err }
func (c closedRows) First(_, _ []byte) (_, _ []byte, _ bool, _ error) { return nil, nil, false, c.err }
func (c closedRows) Scan(_, _ []byte, _ bool) (state.Iterator, error) { return nil, c.err }
