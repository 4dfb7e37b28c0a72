package imports

import (
	"context"
	"sync"
	"time"

	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// importStream receives all channels of one class from a peer, over one stream and further substreams.
type importStream struct {
	class  link.Class
	name   feed.StreamName
	stream *link.Stream
	order  sequencer

	mu      sync.Mutex
	pullers map[feed.ChannelID]*puller
}

// stream returns the import stream of a class. The first call opens it.
func (c *connection) stream(class link.Class) (*importStream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if in := c.streams[class]; in != nil {
		return in, nil
	}
	s, err := c.conn.Open(c.ctx, class)
	if err != nil {
		return nil, err
	}
	in := &importStream{
		class: class, name: newStreamName(), stream: s, order: sequencer{saved: c.u.all.metrics.repaired},
		pullers: map[feed.ChannelID]*puller{},
	}
	if err := begin(c.ctx, s, feed.BeginStream(in.name)); err != nil {
		s.Reset()
		return nil, err
	}
	c.streams[class] = in
	c.group.Go(func() error {
		defer s.Close()
		return in.receive(c.ctx, s)
	})
	c.group.Go(func() error { return in.watch(c.ctx) })
	return in, nil
}

// add delivers the messages of a channel to a puller.
func (in *importStream) add(name feed.ChannelID, p *puller) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.pullers[name] = p
}

// remove removes a puller, unless a newer one of the same channel has replaced it.
func (in *importStream) remove(name feed.ChannelID, p *puller) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.pullers[name] == p {
		delete(in.pullers, name)
	}
}

// receive reads one substream until it ends.
func (in *importStream) receive(ctx context.Context, substream *link.Stream) error {
	for {
		raw, err := substream.Recv(ctx)
		if err != nil {
			return err
		}
		if err := in.order.take(raw, time.Now(), in.deliver); err != nil {
			return err
		}
	}
}

// deliver decodes a message and queues it at the puller of its channel.
func (in *importStream) deliver(raw link.Message) error {
	m, err := feed.Decode(raw.Body)
	if err != nil {
		return err
	}
	in.mu.Lock()
	p := in.pullers[feed.ChannelID{Region: m.Region, Channel: m.Channel}]
	in.mu.Unlock()
	if p == nil {
		return nil // the channel is no longer imported from this peer
	}
	return p.offer(&m, len(raw.Body))
}

// watch ends the connection when a message was lost together with its substream.
func (in *importStream) watch(ctx context.Context) error {
	for lifecycle.Sleep(ctx, gapWithin/3) {
		if in.order.stuck(time.Now()) {
			return fault.New(fault.Unavailable, "a substream of the %s stream was lost, along with its messages", in.class)
		}
	}
	return nil
}

// send sends a message to the exporting peer.
func (in *importStream) send(ctx context.Context, m *feed.Message) error {
	return in.stream.Send(ctx, link.Message{Type: uint8(m.Type), Body: feed.Append(nil, m)})
}
