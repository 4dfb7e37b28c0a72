package reach

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/liveness"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Periods and timeouts of probes and of calls on the link. A probe takes two round trips, which must fit into probeWithin for the farthest region.
const (
	probeEvery   = 500 * time.Millisecond
	probeWithin  = time.Second
	probesAtOnce = 3 // listeners of a region that are probed at the same time; the next round takes others
	askEvery     = time.Second
	askWithin    = 2 * time.Second
)

// probe probes a region periodically until ctx ends.
func (r *Monitor) probe(ctx context.Context, id [16]byte) {
	if r.cfg.Probe == nil {
		return
	}
	for n := 0; ; n++ {
		began := time.Now()
		if p := r.cfg.Peers.Find(id); p != nil {
			r.probeOnce(ctx, id, turn(p.Doc.GetProbeAddresses(), n))
		}
		if !lifecycle.Sleep(ctx, jittered(probeEvery)-time.Since(began)) {
			return
		}
	}
}

// jittered changes a period by up to a tenth, so that regions do not probe in step.
func jittered(d time.Duration) time.Duration { return d - d/10 + rand.N(d/5) }

// turn selects the listeners for the n-th round.
func turn(all []string, n int) []string {
	if len(all) <= probesAtOnce {
		return all
	}
	var some []string
	for i := range probesAtOnce {
		some = append(some, all[(n*probesAtOnce+i)%len(all)])
	}
	return some
}

// probeOnce probes several listeners at the same time. The first answer counts.
func (r *Monitor) probeOnce(ctx context.Context, id [16]byte, addresses []string) {
	asking, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	at, answered, failure := r.stamp(), false, "the region has no probe listener"
	type answer struct {
		roundTrip time.Duration
		err       error
	}
	answers := make(chan answer, len(addresses))
	for _, address := range addresses {
		go func() {
			trip, err := r.cfg.Probe(asking, address)
			answers <- answer{trip, err}
		}()
	}
	for range addresses {
		switch a := <-answers; {
		case answered: // another listener was faster
		case a.err != nil:
			failure = a.err.Error()
		default:
			answered, failure = true, ""
			r.note(func() { r.machine.Probed(id, at, a.roundTrip) })
			r.isBack(id)
			cancel() // ends the other probes
		}
	}
	if ctx.Err() == nil { // otherwise the probes ended because this node no longer leads
		r.note(func() { r.failures[id] = failure })
	}
}

// isBack redials the link to a region whose probes succeed again. The pauses between the link's own attempts have grown meanwhile.
func (r *Monitor) isBack(id [16]byte) {
	r.mu.Lock()
	was := r.failures[id]
	r.mu.Unlock()
	if was == "" {
		return
	}
	r.cfg.Redial(id)
}

// note runs do under the lock.
func (r *Monitor) note(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

// ask asks a region periodically which others it reaches, over the link to it, until ctx ends.
func (r *Monitor) ask(ctx context.Context, id [16]byte) {
	for {
		r.askOnce(ctx, id)
		if !lifecycle.Sleep(ctx, jittered(askEvery)) {
			return
		}
	}
}

func (r *Monitor) askOnce(ctx context.Context, id [16]byte) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	at, asked := r.stamp(), r.here.Now()
	body, err := r.cfg.Ask(ctx, id, rpc.Reach, nil)
	heard, answered := r.stamp(), r.here.Now()
	row := &pb.ReachRow{}
	if err != nil || proto.Unmarshal(body, row) != nil {
		return
	}
	r.note(func() {
		r.machine.Heard(id, at, heard-at)
		r.machine.Reported(id, liveness.Condition{CannotCommit: row.GetCannotCommit(), Fenced: row.GetFenced()})
		r.machine.Told(id, at-max(row.GetAge().AsDuration(), 0), seenOf(row))
		r.clocks.ofRegion(id, asked, answered, row.GetClock())
	})
}

// Answer returns which regions this one reaches, and its own condition, for a peer that asks.
func (r *Monitor) Answer() ([]byte, error) {
	r.mu.Lock()
	seen, at := r.machine.Row()
	r.mu.Unlock()
	row := rowMessage(seen, max(r.stamp()-at, 0), r.cfg.Peers.Name)
	row.Clock = timestamppb.New(r.here.Now())
	row.CannotCommit = !r.canCommit()
	if row.CannotCommit {
		return local.Encode(row) // a read could block on the disk
	}
	err := r.here.Read(func(rows state.Reader) error {
		own, _, err := state.ReadFederation(rows)
		row.Fenced = own.Fence != record.FenceNone
		return err
	})
	if err != nil {
		return nil, err
	}
	return local.Encode(row)
}

func (r *Monitor) canCommit() bool {
	if r.cfg.CanCommit != nil {
		return r.cfg.CanCommit()
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeWithin)
	defer cancel()
	_, err := r.here.Store.Linearize(ctx)
	return err == nil
}
