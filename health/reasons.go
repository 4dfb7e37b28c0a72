package health

import (
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/health/check"
	"supercluster/registry"
)

// A check that stays warning or critical shows its present output. Outputs may differ at every
// probe, so their writes are limited: for each check, and for all checks of this node together.
const (
	// reasonsPeriod is how often changed outputs are queued, at most maxReasons of them.
	reasonsPeriod = 500 * time.Millisecond
	maxReasons    = 128
	// reasonSpacing is the least time between two such writes of one check.
	reasonSpacing = 3 * time.Second
)

// latestReason is the newest output of a check that is not passing.
type latestReason struct {
	health pb.Health
	output string
	// notBefore is the earliest time of its next write, since the Runner was created.
	notBefore time.Duration
}

// offerReason records the output of a result that did not change the health of its check.
func (w *writer) offerReason(k registry.CheckKey, health pb.Health, output string) {
	if health == pb.Health_HEALTH_PASSING {
		return
	}
	output = check.Clip(output)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reasons[k] = latestReason{health: health, output: output, notBefore: w.reasons[k].notBefore}
}

// dropReason drops an output that a newer result has replaced.
func (w *writer) dropReason(k registry.CheckKey) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.reasons, k)
}

// queueReasons queues the outputs that differ from what the view shows. It never changes a health.
func (w *writer) queueReasons(now time.Duration, view *registry.View) {
	w.mu.Lock()
	defer w.mu.Unlock()
	queued := 0
	for k, r := range w.reasons {
		_, pending := w.pending[k]
		_, inFlight := w.inFlight[k]
		if pending || inFlight || now < r.notBefore {
			continue
		}
		def, stored := checkOf(view, k)
		switch {
		case def == nil || stored.GetHealth() == r.health && stored.GetOutput() == r.output:
			delete(w.reasons, k)
		case stored.GetHealth() == r.health:
			state := check.Resume(stored)
			state.Output, r.notBefore = r.output, now+reasonSpacing
			w.pending[k], w.reasons[k] = transition{key: k, state: state, sameHealth: true}, r
			w.signal()
			if queued++; queued == maxReasons {
				return
			}
		}
	}
}
