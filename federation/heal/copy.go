package heal

import (
	"bytes"
	"context"

	"supercluster/federation/feed"
	"supercluster/federation/imports"
	"supercluster/federation/link"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// readCopy passes the chunks of a peer's copy of a channel to visit, and returns the copy's head.
// The chunks must not be trusted unless it succeeds.
func (f *Healer) readCopy(ctx context.Context, c *record.Channel, u *imports.Uplink, visit func(*feed.Chunk) error) (head record.FeedHead, err error) {
	s, err := u.OpenStream(ctx, c.Class, f.here.Tuning.HealWithin)
	if err != nil {
		return head, err
	}
	defer s.Close()
	if err := f.send(ctx, s, c, &feed.Message{Type: feed.TypePull, Pull: &feed.Pull{Credit: 1 << 30, Whole: true}}); err != nil {
		return head, err
	}
	digest := record.Digest{}
	for key := []byte(nil); ; {
		m, err := f.receive(ctx, s)
		switch {
		case err != nil:
			return head, err
		case m.Type == feed.TypeOpened:
			continue
		case m.Chunk == nil || !bytes.Equal(m.Chunk.From, key):
			return head, fault.New(fault.Unavailable, "the peer did not send a snapshot")
		}
		for i := range m.Chunk.Items {
			digest.Add(record.Element(m.Chunk.Items[i].Key, m.Chunk.Items[i].Entry))
		}
		if err := visit(m.Chunk); err != nil {
			return head, err
		}
		if key = m.Chunk.To; len(key) == 0 {
			return f.genuine(c, m.Chunk.Target, digest)
		}
		if err := f.send(ctx, s, c, &feed.Message{Type: feed.TypeCredit, Credit: uint32(m.Size())}); err != nil {
			return head, err
		}
	}
}

func (f *Healer) send(ctx context.Context, s *link.Stream, c *record.Channel, m *feed.Message) error {
	m.Region, m.Channel = f.here.Identity.RegionID, c.ID
	return s.Send(ctx, link.Message{Type: uint8(m.Type), Body: feed.Append(nil, m)})
}

func (f *Healer) receive(ctx context.Context, s *link.Stream) (*feed.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, f.here.Tuning.HealWithin)
	defer cancel()
	raw, err := s.Recv(ctx)
	for err == nil && raw.Duplicate { // it would pass for the answer to the next pull
		raw, err = s.Recv(ctx)
	}
	if err != nil {
		return nil, err
	}
	_, body, err := feed.CutNumber(raw.Body) // a single substream keeps the order, so the numbers do not matter
	if err != nil {
		return nil, err
	}
	m, err := feed.Decode(body)
	return &m, err
}

// ownHead decodes a head, and reports whether this region has signed it for a channel.
func (f *Healer) ownHead(c *record.Channel, encoded []byte) (record.FeedHead, bool) {
	head, err := record.DecodeFeedHead(encoded)
	return head, err == nil && head.Region == f.here.Identity.RegionID && head.Channel == c.ID &&
		f.peers.Signed(head.Region, head.Signed(), head.Signature)
}

// genuine verifies the digest of a complete snapshot with the signed head at its end.
func (f *Healer) genuine(c *record.Channel, target []byte, digest record.Digest) (record.FeedHead, error) {
	head, signed := f.ownHead(c, target)
	if !signed || head.Digest != digest {
		return head, fault.New(fault.Denied, "the data from the peer does not match a head that this region signed with its current feed key")
	}
	return head, nil
}
