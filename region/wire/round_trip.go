package wire

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/election"
)

// A liveness request has a reading of the sender's clock after its flags, and the response repeats it.
const stampedSize = 1 + 8

// tripSamples is the number of pings that roundTrips keeps.
const tripSamples = 10

// roundTrips holds the last measurements of a link. Their minimum describes the network, without the pauses of either node.
type roundTrips struct {
	epoch time.Time
	warn  sync.Once

	mu      sync.Mutex
	samples [tripSamples]time.Duration
	count   int
}

func (r *roundTrips) stamp(flags []byte) []byte {
	return binary.BigEndian.AppendUint64(flags, uint64(time.Since(r.epoch)))
}

// stampOf returns the clock reading in a liveness message, or nil.
func stampOf(payload []byte) []byte {
	if len(payload) < stampedSize {
		return nil
	}
	return payload[1:stampedSize]
}

func (r *roundTrips) add(stamp []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples[r.count%tripSamples] = max(time.Since(r.epoch)-time.Duration(binary.BigEndian.Uint64(stamp)), 0)
	r.count++
}

func (r *roundTrips) shortest() (_ time.Duration, samples int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	samples = min(r.count, tripSamples)
	return slices.Min(r.samples[:max(samples, 1)]), samples
}

// measure takes the response to a ping. It logs a slow link, because a region that never elects a leader cannot be diagnosed.
func (l *link) measure(payload []byte) {
	stamp := stampOf(payload)
	if stamp == nil {
		return
	}
	l.trips.add(stamp)
	if trip, samples := l.trips.shortest(); samples == tripSamples && !l.w.timeout().Tolerates(trip) {
		l.trips.warn.Do(func() {
			l.w.log.Warn("raft.election-timeout is too short for the round trip to a node", "node", l.peer,
				"round_trip", trip.Round(time.Millisecond), "timeout", l.w.timeout().Duration(), "recommended", election.Advise(trip))
		})
	}
}

// RoundTrip returns the shortest recent round trip to another member, or false if none was measured.
func (w *Wire) RoundTrip(node string) (time.Duration, bool) {
	l := w.link(node)
	if l == nil {
		return 0, false
	}
	trip, samples := l.trips.shortest()
	return trip, samples > 0
}

func (w *Wire) timeout() election.Timeout { return election.Timeout(w.cfg.ElectionTimeout) }

// extend adapts a limit of the network to the election timeout.
func (w *Wire) extend(limit time.Duration) time.Duration { return w.timeout().Extend(limit, 1) }

// DeadAfter returns how long a member counts as alive after its last message.
func (w *Wire) DeadAfter() time.Duration { return w.extend(DeadAfter) }
