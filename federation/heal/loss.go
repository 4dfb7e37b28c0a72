package heal

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// maxLoss bounds the lost records of one channel in memory. They are written only after the digest of the whole snapshot was verified.
const maxLoss = 256 << 20

// loss collects the lost records of one channel.
type loss struct {
	f       *Healer
	channel *record.Channel
	// selector is the channel's selector in the document that the peer has.
	selector record.Selector
	ops      []record.TxnOp
	bytes    int
	unknown  unknownRecords

	kept      uint64
	keptNames []string
}

// addTo adds the records that were kept, because they changed here since the start, to the report.
func (l *loss) addTo(report *pb.Healing) {
	report.Kept += l.kept
	report.KeptNames = append(report.KeptNames, l.keptNames[:min(len(l.keptNames), maxKeptNames-len(report.KeptNames))]...)
}

// restoreFrom reads a snapshot of the channel from a peer, verifies it and collects the lost records. The snapshot may be older than the peer's offer only if
// older is set.
func (l *loss) restoreFrom(ctx context.Context, from source, older bool) error {
	f, c := l.f, l.channel
	s, err := from.u.OpenStream(ctx, c.Class, f.here.Tuning.HealWithin)
	if err != nil {
		return err
	}
	defer s.Close()
	ask := &feed.Message{Type: feed.TypePull, Region: f.here.Identity.RegionID, Channel: c.ID, Pull: &feed.Pull{Credit: 1 << 30, Whole: true}}
	if err := s.Send(ctx, link.Message{Type: uint8(ask.Type), Body: feed.Append(nil, ask)}); err != nil {
		return err
	}
	digest := record.Digest{}
	for key := []byte(nil); ; {
		next, cancel := context.WithTimeout(ctx, f.here.Tuning.HealWithin)
		raw, err := s.Recv(next)
		cancel()
		if err != nil {
			return err
		}
		_, body, err := feed.CutNumber(raw.Body) // a single substream keeps the order, so the numbers do not matter
		if err != nil {
			return err
		}
		m, err := feed.Decode(body)
		switch {
		case err != nil:
			return err
		case m.Type == feed.TypeOpened:
			continue
		case m.Chunk == nil || !bytes.Equal(m.Chunk.From, key):
			return fault.New(fault.Unavailable, "the peer did not send a snapshot")
		}
		for i := range m.Chunk.Items {
			digest.Add(record.Element(m.Chunk.Items[i].Key, m.Chunk.Items[i].Entry))
		}
		if err := f.here.Read(func(r state.Reader) error { return l.add(r, m.Chunk) }); err != nil {
			return err
		}
		if key = m.Chunk.To; len(key) == 0 {
			return l.genuine(m.Chunk.Target, digest, from, older)
		}
	}
}

// genuine verifies the digest of a complete snapshot with the signed head at its end.
func (l *loss) genuine(target []byte, digest record.Digest, from source, older bool) error {
	head, err := record.DecodeFeedHead(target)
	if err != nil || head.Region != l.f.here.Identity.RegionID || head.Channel != l.channel.ID ||
		!l.f.peers.Signed(head.Region, head.Signed(), head.Signature) || head.Digest != digest {
		return fault.New(fault.Denied, "the data from the peer does not match the head that this region signed")
	}
	if !from.at.After(head.Position) {
		return nil
	}
	been, err := l.f.been(l.channel.ID, head.Position)
	if err == nil && (been || !older) {
		err = fault.New(fault.Unavailable, "the peer reported position %d.%d but sent %d.%d",
			from.at.Incarnation, from.at.Sequence, head.Position.Incarnation, head.Position.Sequence)
	}
	return err
}

// add compares one chunk with the records here.
func (l *loss) add(r state.Reader, chunk *feed.Chunk) error {
	if l.channel.Class == record.ClassControl {
		return nil // the region writes its control records anew
	}
	theirs := make(map[string]struct{}, len(chunk.Items))
	for i := range chunk.Items {
		theirs[string(chunk.Items[i].Key)] = struct{}{}
		if err := l.judge(r, chunk.Items[i].Key, chunk.Items[i].Entry); err != nil {
			return err
		}
	}
	for from := chunk.From; ; {
		mine, next, err := state.FeedContent(r, state.AliasSelf, l.channel.ID, from, feed.MaxBatchBytes)
		if err != nil {
			return err
		}
		for i := range mine {
			if len(chunk.To) > 0 && bytes.Compare(mine[i].Key, chunk.To) >= 0 {
				return nil
			}
			if _, ok := theirs[string(mine[i].Key)]; ok {
				continue
			}
			if err := l.judge(r, mine[i].Key, nil); err != nil {
				return err
			}
		}
		if from = next; next == nil {
			return nil
		}
	}
}

// judge compares one record with its entry at the peer; nil means that the peer does not have it, so it was deleted before the loss. Records that changed here
// since the start are kept. A record that the channel no longer carried is not taken for deleted.
func (l *loss) judge(r state.Reader, key, encoded []byte) error {
	k, err := record.DecodeFeedKey(key)
	if err != nil {
		return nil // this region cannot have written such a key
	}
	if encoded == nil && !l.selector.Picks(&k) {
		return nil
	}
	local, ok, err := state.LocalKey(r, &k)
	if err == nil && !ok && encoded != nil {
		l.unknown.note(&k)
	}
	if err != nil || !ok {
		return err
	}
	mine, found, err := state.Get(r, local, 0)
	if err != nil {
		return err
	}
	op := record.TxnOp{Type: record.TxnDelete, Key: local}
	if encoded != nil {
		entry, err := record.DecodeFeedEntry(encoded)
		if err != nil {
			return nil
		}
		if found && bytes.Equal(mine.Value, entry.Value) {
			return nil
		}
		op = record.TxnOp{Type: record.TxnPut, Key: local, Value: entry.Value, Attributes: entry.Attributes}
	}
	since, err := state.ChangedSince(r, local, l.f.Started())
	if err != nil {
		return err
	}
	if since {
		if !found && encoded == nil {
			return nil // deleted on both sides
		}
		if l.kept++; len(l.keptNames) < maxKeptNames {
			l.keptNames = append(l.keptNames, k.Name)
		}
		return nil
	}
	if l.bytes += len(op.Value) + len(key); l.bytes > maxLoss {
		return fault.New(fault.TooLarge, "more than %d bytes of channel %d are lost", maxLoss, l.channel.ID)
	}
	l.ops = append(l.ops, op)
	return nil
}

// errNotNow means that this region cannot write now, for example because its disk is full. It then stays fenced and tries again: what is not restored before
// the new incarnation begins is lost for good.
var errNotNow = errors.New("the recovered records cannot be written yet")

// bringBack writes the lost records.
func (l *loss) bringBack(ctx context.Context, report *pb.Healing) error {
	for len(l.ops) > 0 {
		n, size := 0, 0
		for ; n < len(l.ops) && n < 256; n++ {
			if size += len(l.ops[n].Value); size > 1<<20 && n > 0 {
				break
			}
		}
		txn := &record.Txn{Shard: l.ops[0].Key.Shard, Then: l.ops[:n], Writer: record.Writer{
			Actor: "federation", Message: "recovered from a peer", Time: l.f.here.Now().UnixNano(),
		}}
		if _, err := l.f.here.Propose(ctx, record.Op{Type: record.OpHeal, Txn: txn}); passes(err) {
			return fmt.Errorf("%w: %w", errNotNow, err)
		} else if err != nil {
			return err
		}
		report.Restored += uint64(n)
		l.ops = l.ops[n:]
	}
	return nil
}

// passes reports whether a failed write may succeed later: the disk or a quota is full, or the region has no leader.
func passes(err error) bool {
	switch fault.KindOf(err) {
	case fault.Exhausted, fault.Busy, fault.Unavailable, fault.OutcomeUnknown, fault.Deadline, fault.Canceled:
		return true
	default: // also for nil
		return false
	}
}
