package imports

import (
	"context"
	"time"

	"supercluster/federation/feed"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// apply has the region apply messages in order. Consecutive batches become one log entry where they fit.
func (p *puller) apply(ctx context.Context, importer *feed.Importer, messages []*feed.Message) error {
	messages, received := p.answers(messages), time.Now()
	for i := 0; i < len(messages); {
		n := mergeable(messages[i:], p.pace.entryBytes())
		m := merge(messages[i : i+n])
		if m.Refuse != nil {
			p.waits() // the peer is alive and says why it sends nothing
			p.all.cfg.Judge(ctx, m.Refuse.Head)
		}
		if m.Type == feed.TypeChunk && p.all.here.DirectSnapshots && p.u.Peer.ID != p.name.Region {
			return p.rejectSnapshot(ctx)
		}
		op, err := importer.Take(m)
		if m.Refuse != nil && m.Refuse.Reason == feed.RefusedFenced {
			return errFenced
		}
		if err != nil {
			return err
		}
		if op != nil {
			if err := p.awaitHandover(ctx, op, received); err != nil {
				return err
			}
			if err := p.propose(ctx, op, m); err != nil {
				return err
			}
		}
		size := 0
		for _, each := range messages[i : i+n] {
			size += each.Size()
		}
		if back := p.credit.took(size); back > 0 {
			m := &feed.Message{Type: feed.TypeCredit, Region: p.name.Region, Channel: p.name.Channel, Credit: back}
			if err := p.in.send(ctx, m); err != nil {
				return err
			}
		}
		i += n
	}
	return nil
}

// rejectedFor is the pause after a rejected snapshot, because each attempt transfers its first chunks.
const rejectedFor = time.Minute

// rejectSnapshot ends a pull after a pause, in which the relay does not count as stalled. The source, or a relay with a longer log, can
// take the channel over meanwhile.
func (p *puller) rejectSnapshot(ctx context.Context) error {
	p.all.here.Log.Warn("a channel needs a snapshot, and waits for a direct link to its source", "region", p.all.peers.Name(p.name.Region),
		"channel", p.name.Channel, "via", p.all.peers.Name(p.u.Peer.ID), "reason", errRelayedSnapshot)
	if err := p.in.send(ctx, &feed.Message{Type: feed.TypeStop, Region: p.name.Region, Channel: p.name.Channel}); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < rejectedFor; {
		p.waits()
		if !lifecycle.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
	return errRelayedSnapshot
}

// yield leaves time for other writes after an import of a backlog.
func (p *puller) yield(ctx context.Context, op *record.Op, took time.Duration) {
	own := 1 // a chunk of a snapshot
	if op.Import != nil {
		own = len(op.Import.Records)
	}
	if at, err := p.all.here.Positions(); err == nil { // otherwise the next import fails
		p.pace.imported(at.Data, uint64(own), time.Now())
	}
	if pause := p.pace.pause(took, p.all.here.Store.Busy()); pause >= time.Millisecond {
		lifecycle.Sleep(ctx, pause)
	}
}

// propose has the region apply an operation, and then updates position and age of the channel. A head without records is written to the log only now
// and then (Ages.WorthWriting); otherwise it only updates what is in memory.
func (p *puller) propose(ctx context.Context, op *record.Op, m *feed.Message) error {
	idle := op.Import != nil && len(op.Import.Records) == 0 && len(op.Import.Document) == 0
	if !idle || p.all.ages.WorthWriting(p.name, op.Import.Head) {
		bulk := op.FeedBytes() > bulkBytes
		began := time.Now()
		if _, err := p.all.here.Propose(ctx, *op); err != nil {
			return err
		}
		if bulk {
			p.yield(ctx, op, time.Since(began))
		}
		p.all.metrics.imported(op)
	}
	p.applied(op, m)
	return nil
}

// applied updates position and age of the channel after an operation. It is not called for messages that were received but not applied.
func (p *puller) applied(op *record.Op, m *feed.Message) {
	switch {
	case op.Import != nil:
		if head, err := record.DecodeFeedHead(op.Import.Head); err == nil {
			p.all.routes.head(p.name, head.Position, op.Import.Head)
			p.all.routes.applied(p.name, head.Position)
			p.all.ages.Cover(p.name, &head)
		}
		if m.Batch.Stamp != 0 {
			p.answered(m.Batch.Stamp)
			if p.showsPosition() {
				p.all.ages.Note(p.name, m.Batch.Stamp, time.Duration(m.Batch.AgeNanos))
			}
		}
		p.u.watch(p.name)
	case op.Replace != nil:
		last := len(op.Replace.To) == 0
		if head, err := record.DecodeFeedHead(op.Replace.Target); err == nil && last {
			p.all.routes.applied(p.name, head.Position)
		}
		p.chunked(last)
	}
}

// waits tells the watchdog of the link that no records of the channel are outstanding.
func (p *puller) waits() {
	_, applied := p.all.routes.positions(p.name)
	p.u.link.Progress(p.name.String(), applied.Sequence, applied.Sequence)
}

// chunked tells the watchdog that a chunk of a snapshot was applied, because the position of the channel changes only with the last chunk.
func (p *puller) chunked(last bool) {
	p.waits()
	p.all.routes.moves(p.name)
	p.chunks++
	more := p.chunks + 1
	if last {
		more = p.chunks
	}
	p.u.link.Progress(p.name.String()+"/snapshot", more, p.chunks)
}

// answered measures how long the peer took to return a stamp, and records a late answer. Only the first message with a stamp counts.
func (p *puller) answered(stamp int64) {
	if stamp == p.answer || stamp <= p.asked {
		return
	}
	p.answer = stamp
	if took := time.Duration(p.all.ages.Stamp() - stamp); took > slowFactor*p.u.link.Status().Stats.RTT+slowMargin {
		p.u.mu.Lock()
		p.u.late[p.name] = time.Now()
		p.u.mu.Unlock()
	}
}
