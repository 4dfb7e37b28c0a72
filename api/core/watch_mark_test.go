package core

import (
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// sent keeps what a watch sends.
type sent struct{ messages []*pb.WatchResponse }

func (s *sent) Stands() error { return nil }

func (s *sent) Send(m *pb.WatchResponse) error {
	s.messages = append(s.messages, m)
	return nil
}

// A node that is behind what another one has shown to a client must not tell it to resume from there: it would be shown
// again what it had seen. Only when the node has come so far does it mark where it is.
func TestWatch_NoMarkBeforeTheStart(t *testing.T) {
	stream := &sent{}
	out := newSender(t.Context(), stream, time.Minute, 100)
	filter := &eventFilter{shard: record.ShardData, progress: time.Hour}
	w := newCore(t).Watches
	for _, at := range []uint64{90, 98, 99, 120} {
		if err := w.deliver(t.Context(), out, filter, 100, nil, record.Positions{Data: at}); err != nil {
			t.Fatal(err)
		}
	}
	out.close()
	if len(stream.messages) != 2 || stream.messages[0].GetRevision() != 99 || stream.messages[1].GetRevision() != 120 {
		t.Errorf("it was told %v", stream.messages)
	}
}

// movingStanding is a Sources whose copy of dc2 is at a revision, at positions of this node.
type movingStanding struct {
	revision uint64
	at       record.Positions
	asked    federation.Watched
	err      error
}

func (m *movingStanding) Ages() func([16]byte) (time.Duration, bool) {
	return func([16]byte) (time.Duration, bool) { return 0, false }
}

func (m *movingStanding) Progress(w federation.Watched) ([]federation.Progress, record.Positions, error) {
	m.asked = w
	if m.err != nil {
		return nil, record.Positions{}, m.err
	}
	return []federation.Progress{{Region: [16]byte{2}, Incarnation: 1, Revision: m.revision}}, m.at, nil
}

// A mark says of other regions what was there at positions that the watch has come to: never what the node got since.
func TestWatch_MarkIsNotAheadOfTheWatch(t *testing.T) {
	m := &movingStanding{}
	w := newCore(t, func(c *Config) { c.Sources = m }).Watches
	f := &eventFilter{shard: record.ShardData, tenant: 3, namespace: 4, kind: record.KindConfig, prefix: "app/"}
	mark := func(at, revision, nodeAt uint64) uint64 {
		t.Helper()
		m.revision, m.at = revision, record.Positions{Data: nodeAt}
		all := w.mark(f, record.Positions{Data: at}).GetSources()
		if len(all) == 0 {
			return 0
		}
		if all[0].GetAge() != nil {
			t.Errorf("an age that nobody knows: %v", all[0])
		}
		return all[0].GetRevision()
	}
	for _, step := range []struct{ at, revision, nodeAt, want uint64 }{
		{10, 500, 12, 0},   // the node had two revisions more than the watch was given
		{11, 510, 14, 0},   // still
		{14, 520, 20, 510}, // what was there at the mark before
		{20, 530, 20, 530},
		{20, 540, 21, 530},
	} {
		if got := mark(step.at, step.revision, step.nodeAt); got != step.want {
			t.Errorf("at %d, with revision %d at %d: the mark says %d, want %d", step.at, step.revision, step.nodeAt, got, step.want)
		}
	}
	if want := (federation.Watched{Tenant: 3, Namespace: 4, Kind: record.KindConfig, Prefix: "app/"}); m.asked != want {
		t.Errorf("asked for %+v", m.asked)
	}
	m.err = fault.New(fault.Unavailable, "not open")
	if got := mark(21, 0, 0); got != 540 {
		t.Errorf("a store that does not answer: the mark says %d", got)
	}
	if all := w.mark(&eventFilter{shard: record.ShardSystem}, record.Positions{}).GetSources(); len(all) > 0 {
		t.Errorf("nodes are of no other region: %v", all)
	}
}

// standing is a Region that nothing is written to.
type standing struct {
	Region
	at record.Positions
}

func (s standing) Freshness() record.Freshness { return record.Freshness{Positions: s.at} }

// oldCopy is a Sources that gives every region one age.
type oldCopy time.Duration

func (o *oldCopy) Ages() func([16]byte) (time.Duration, bool) {
	age := time.Duration(*o)
	return func([16]byte) (time.Duration, bool) { return age, true }
}

func (o *oldCopy) Progress(federation.Watched) ([]federation.Progress, record.Positions, error) {
	return nil, record.Positions{}, nil
}

// A watch that is behind shows an old copy, whatever was heard of the region meanwhile.
func TestWatch_LooksAtAgesWhenItHasCaughtUp(t *testing.T) {
	source, now := oldCopy(7*time.Second), record.Positions{Data: 5}
	w := newCore(t, func(c *Config) { c.Sources, c.Region = &source, standing{at: now} }).Watches
	f := &eventFilter{}
	age := func() time.Duration {
		return f.reading.Placed(&record.Origin{Home: [16]byte{2}}, 1).GetAge().AsDuration()
	}
	w.look(f, record.Positions{})
	source = 0
	f.taken = f.taken.Add(-agesEvery)
	behind := now
	behind.Data--
	if w.look(f, behind); age() != 7*time.Second {
		t.Errorf("a watch that is behind calls the copy %v old, want 7 s", age())
	}
	if w.look(f, now); age() != 0 {
		t.Errorf("a watch that has everything calls the copy %v old, want 0", age())
	}
}
