package kv

import (
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/region/record"
)

// However events are split, no message reports a revision whose events are still to come, and only a
// revision that is too large for one message is split.
func TestSendEvents_Splits(t *testing.T) {
	value := make([]byte, 2<<20)
	for seed := range uint64(200) {
		random, m, sizes := rand.New(rand.NewPCG(seed, 0)), &keyspace.Message{}, map[uint64]int{}
		for range 1 + random.IntN(8) {
			m.Revision += 1 + random.Uint64N(3)
			for range 1 + random.IntN(50) {
				e := &keyspace.Event{Event: record.Event{Type: record.EventPut, Record: record.Record{ModifyRevision: m.Revision, Value: value[:random.IntN(len(value))]}}}
				m.Events, sizes[m.Revision] = append(m.Events, e), sizes[m.Revision]+proto.Size(eventOf(e, false))
			}
		}
		rest, reported := m.Events, uint64(0)
		err := sendEvents(m, func(r *pb.WatchKeysResponse) error {
			last := r.GetEvents()[len(r.GetEvents())-1].GetKv().GetModifyRevision()
			rest, reported = rest[len(r.GetEvents()):], r.GetRevision()
			switch {
			case proto.Size(r) > maxResponse+pageBytes+1<<10:
				t.Fatalf("seed %d: a message of %d bytes", seed, proto.Size(r))
			case len(rest) > 0 && rest[0].Record.ModifyRevision <= reported:
				t.Fatalf("seed %d: revision %d is reported before its last event", seed, reported)
			case last > reported && sizes[last] <= maxResponse:
				t.Fatalf("seed %d: revision %d of %d bytes is split", seed, last, sizes[last])
			}
			return nil
		})
		if err != nil || len(rest) > 0 || reported != m.Revision {
			t.Fatalf("seed %d: %v, %d events left, revision %d of %d", seed, err, len(rest), reported, m.Revision)
		}
	}
}
