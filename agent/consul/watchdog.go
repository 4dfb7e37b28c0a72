package consul

import (
	"bytes"
	"context"
	"net/http"
	"sync"
	"time"

	"supercluster/agent/consul/upstream"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// maxMissed is the number of rounds without an answer that make an outage.
const maxMissed = 4

var errCutOff = fault.New(fault.Unavailable, "no server that knows a leader responds")

// watchdog ends reads during an outage. A blocking query cannot tell a link that drops packets from a
// key that does not change, so the watchdog probes the servers for as long as a read waits.
type watchdog struct {
	// hold is how long the servers may be silent.
	hold time.Duration
	// probe reports whether the preferred server, or any of all servers, knows a leader.
	probe func(ctx context.Context, all bool) bool

	mu    sync.Mutex
	reads map[context.Context]context.CancelCauseFunc
	// rounds counts the probes that have started since the last answer.
	rounds int
}

func newWatchdog(hold time.Duration, probe func(context.Context, bool) bool) *watchdog {
	return &watchdog{hold: hold, probe: probe, reads: map[context.Context]context.CancelCauseFunc{}}
}

// newWatchdogs returns a watchdog for the holders of locks, who must stop before the node's TTL ends, and
// one for other reads, which outlasts an election however short that TTL is.
func newWatchdogs(ttl time.Duration, probe func(context.Context, bool) bool) (locks, reads *watchdog) {
	hold := min(consistentHold, ttl/4)
	return newWatchdog(hold, probe), newWatchdog(max(hold, electionHold), probe)
}

// guard returns a context that an outage cancels with errCutOff. A read that starts during an outage
// gets only a short attempt, because clients retry several times before they give up a lock.
func (w *watchdog) guard(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	attempt := time.AfterFunc(w.hold/8, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.rounds > maxMissed {
			cancel(errCutOff)
		}
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reads[ctx] = cancel
	return ctx, func() {
		attempt.Stop()
		cancel(nil)
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.reads, ctx)
	}
}

// run probes until ctx ends. The probes overlap, so that one silent server does not hide the others.
func (w *watchdog) run(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()
	for lifecycle.Sleep(ctx, w.hold/maxMissed) {
		round := w.nextRound()
		if round == 0 {
			continue
		}
		probes.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, w.hold)
			defer cancel()
			if w.probe(ctx, round > 1) {
				w.answered()
			}
		})
	}
}

// nextRound returns the number of the next probe, or 0 if none is needed. It ends the reads when an outage begins.
func (w *watchdog) nextRound() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.rounds == maxMissed {
		for _, cancel := range w.reads {
			cancel(errCutOff)
		}
	}
	if w.rounds > 0 || len(w.reads) > 0 {
		w.rounds++
	}
	return w.rounds
}

// answered records that a server with a leader has responded.
func (w *watchdog) answered() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rounds = 0
}

// reachesLeader is the probe of the watchdog. A server without a leader may be cut off together with the agent.
func (a *Agent) reachesLeader(ctx context.Context, all bool) bool {
	r := a.request(upstream.Credential{Own: true})
	r.Method, r.Path = http.MethodGet, "/v1/status/leader"
	return a.servers.Any(ctx, r, all, func(res *upstream.Response) bool {
		return !res.Unavailable() && string(bytes.TrimSpace(res.Body)) != `""`
	})
}
