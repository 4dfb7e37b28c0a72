package progress

import (
	"context"
	"encoding/binary"
	"maps"
	"time"

	"supercluster/federation/feed"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/region/record"
)

// Only the leader imports channels and so learns their ages. The other nodes fetch the ages from it.

// MethodAges is the node channel method that fetches the ages from the leader.
const MethodAges = noderpc.Ages

// learnEvery is the pause between two such questions.
const learnEvery = 500 * time.Millisecond

// encode encodes the ages of all channels by now, with their heads.
func (a *Ages) encode() []byte {
	a.mu.RLock()
	defer a.mu.RUnlock()
	var b []byte
	for name, at := range a.fresh {
		b = append(b, name.Region[:]...)
		b = binary.AppendUvarint(b, uint64(name.Channel))
		b = binary.AppendUvarint(b, uint64(max(time.Since(at), 0)))
		h := a.heads[name]
		for _, n := range []uint64{h.incarnation, h.sequence, h.revision} {
			b = binary.AppendUvarint(b, n)
		}
	}
	return b
}

// merge applies the ages that the leader sent. They are counted from asked, the time of this node before the question, so that the transport time
// never makes data look fresher. Channels that the leader no longer has are removed.
func (a *Ages) merge(b []byte, asked time.Time) error {
	told, err := decodeAges(b)
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	listed, regions := map[feed.ChannelID]bool{}, map[[16]byte]bool{}
	for _, t := range told {
		listed[t.name], regions[t.name.Region] = true, true
		if at := asked.Add(-t.age); at.After(a.fresh[t.name]) {
			a.fresh[t.name] = at
		}
		if t.head.revision > 0 {
			a.coverLocked(t.name, t.head)
		}
	}
	maps.DeleteFunc(a.fresh, func(name feed.ChannelID, _ time.Time) bool { return regions[name.Region] && !listed[name] })
	a.regions.Store(nil)
	return nil
}

// toldAge is the age of one channel as the leader sent it.
type toldAge struct {
	name feed.ChannelID
	age  time.Duration
	head coveredHead
}

func decodeAges(b []byte) (told []toldAge, err error) {
	for r := (ageReader{b: b}); len(r.b) > 0; {
		t := toldAge{name: r.name(), age: time.Duration(r.number())}
		t.head = coveredHead{incarnation: r.number(), sequence: r.number(), revision: r.number()}
		if r.short || t.age < 0 {
			return nil, fault.New(fault.Invalid, "a node's age report is truncated or malformed")
		}
		told = append(told, t)
	}
	return told, nil
}

// ageReader decodes the output of encode.
type ageReader struct {
	b     []byte
	short bool
}

func (r *ageReader) name() (name feed.ChannelID) {
	n := copy(name.Region[:], r.b)
	r.short = r.short || n < len(name.Region)
	r.b = r.b[n:]
	name.Channel = uint32(r.number())
	return name
}

func (r *ageReader) number() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.short, r.b = true, nil
		return 0
	}
	r.b = r.b[n:]
	return v
}

// learn fetches ages periodically while another node leads.
func (t *Tracker) learn(ctx context.Context) error {
	for lifecycle.Sleep(ctx, learnEvery) {
		leader := t.here.Store.Leader()
		if leader == "" || leader == t.here.Node {
			continue
		}
		if err := t.askAges(ctx, leader); err != nil && ctx.Err() == nil {
			t.here.Log.Debug("the leader did not report the age of imported data", "leader", leader, "error", err)
		}
	}
	return nil
}

// agesWithin bounds one fetch: the answer of the leader, and the time until this node has applied the leader's rows.
const agesWithin = 2 * time.Second

// askAges fetches the ages once.
func (t *Tracker) askAges(ctx context.Context, leader string) error {
	ctx, cancel := context.WithTimeout(ctx, election.Of(t.here.Store).Extend(agesWithin, 0.5))
	defer cancel()
	asked := time.Now()
	payload, err := t.here.Store.Call(ctx, leader, MethodAges, nil)
	if err != nil {
		return err
	}
	return t.TakeAges(ctx, payload, asked)
}

// TakeAges applies an answer of the leader after this node has applied the rows that the leader had: a node that is behind would otherwise report
// old data as fresh.
func (t *Tracker) TakeAges(ctx context.Context, payload []byte, asked time.Time) error {
	n := len(payload) - positionBytes
	if n < 0 {
		return nil // the leader has no ages
	}
	need := record.Positions{System: binary.BigEndian.Uint64(payload[n:]), Data: binary.BigEndian.Uint64(payload[n+8:])}
	if err := t.untilCovered(ctx, need); err != nil {
		return err
	}
	return t.Ages.merge(payload[:n], asked)
}

// untilCovered waits until this node's rows have reached positions.
func (t *Tracker) untilCovered(ctx context.Context, need record.Positions) error {
	for {
		changed := t.here.Store.Changed()
		at, err := t.here.Positions()
		if err != nil {
			return err
		}
		if at.Covers(need) {
			return nil
		}
		if !lifecycle.Await(ctx, changed) {
			return ctx.Err()
		}
	}
}

// positionBytes is the size of the positions at the end of the answer.
const positionBytes = 16

// EncodeAges returns the answer of the leader: its ages, then the positions of its rows, for which the ages hold.
func (t *Tracker) EncodeAges() ([]byte, error) {
	payload := t.Ages.encode()
	if len(payload) == 0 {
		return nil, nil
	}
	at, err := t.here.Positions()
	payload = binary.BigEndian.AppendUint64(payload, at.System)
	return binary.BigEndian.AppendUint64(payload, at.Data), err
}
