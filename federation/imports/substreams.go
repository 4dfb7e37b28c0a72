package imports

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync"
	"time"

	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func newStreamName() (name feed.StreamName) {
	_, _ = rand.Read(name[:]) // never fails
	return name
}

// begin sends the first message of a stream of channels, or the one that ends a substream.
func begin(ctx context.Context, s *link.Stream, body []byte) error {
	return s.Send(ctx, link.Message{Type: uint8(feed.TypeSubstream), Body: body})
}

// extra uses a further connection of the link until it ends: it opens a substream of each import stream that can have a backlog.
func (u *Uplink) extra(ctx context.Context, conn *link.Conn) error {
	u.mu.Lock()
	c := u.current
	u.mu.Unlock()
	if c == nil {
		return nil
	}
	var open sync.WaitGroup
	var streams []*link.Stream
	for _, in := range c.bulk() {
		s, err := conn.Open(ctx, in.class)
		if err != nil {
			return err
		}
		if err := begin(ctx, s, feed.BeginSubstream(in.name)); err != nil {
			return err
		}
		open.Go(func() {
			defer s.Close()
			if err := in.receive(c.ctx, s); c.ctx.Err() == nil && conn.Err() == nil && !errors.Is(err, io.EOF) {
				u.all.here.Log.Debug("substream closed", "class", in.class, "error", err) // importStream.watch notices if messages were lost with it
			}
		})
		streams = append(streams, s)
	}
	select {
	case <-c.ctx.Done():
	case <-ctx.Done():
		for _, s := range streams {
			_ = begin(c.ctx, s, feed.EndSubstream()) // the peer ends it after the messages that are under way
		}
	}
	open.Wait()
	return nil
}

// bulk lists the import streams that can have a backlog: all but that of the control channels, which are small.
func (c *connection) bulk() []*importStream {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []*importStream
	for class, in := range c.streams {
		if class != link.ClassControl {
			all = append(all, in)
		}
	}
	return all
}

// OpenStream opens a separate export stream at the peer, for a caller that reads a channel without importing it. The caller closes it.
func (u *Uplink) OpenStream(ctx context.Context, class record.Class, within time.Duration) (*link.Stream, error) {
	u.mu.Lock()
	conn := u.conn
	u.mu.Unlock()
	if conn == nil {
		return nil, fault.New(fault.Unavailable, "the link is closed")
	}
	opening, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	s, err := conn.Open(opening, classOf(class))
	if err != nil {
		return nil, err
	}
	if err := begin(ctx, s, feed.BeginStream(newStreamName())); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}
