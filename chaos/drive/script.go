package drive

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"supercluster/chaos/check"
	"supercluster/chaos/history"
	"supercluster/chaos/schedule"
	"supercluster/chaos/tally"
)

const (
	scriptFinal = 30 * time.Second // for the last read of a region, and for its watches to get there
	scriptLimit = 2 * time.Minute  // for the search for a linear order
)

// Script runs clients for a scenario that causes its own faults, and checks their history, which it keeps in memory.
// Unlike the clients of a seed, these repeat a write after any error until Pace.KnowIn has passed, even if they are told to stop.
// Its methods belong to one goroutine.
type Script struct{ *Run }

// NewScript returns a script without regions.
func NewScript(seed uint64, workload schedule.Workload, pace Pace) Script {
	plan := &schedule.Plan{Seed: seed, Workload: workload, Phases: schedule.Phases{Final: schedule.Millis(scriptFinal.Milliseconds())}}
	return Script{&Run{Plan: plan, Log: history.InMemory(), tier: &Tier{Pace: pace}, scripted: true}}
}

// Add adds a region with its clients.
func (s Script) Add(name string, region Region) *Site {
	s.Plan.Regions = append(s.Plan.Regions, schedule.Region{Name: name})
	return s.addSite(name, region)
}

// Watch starts the watches of all regions. Nothing may be written yet.
func (s Script) Watch(ctx context.Context) (stop func(), err error) {
	if err := s.watch(ctx); err != nil {
		return nil, err
	}
	return start(ctx, s.watches), nil
}

// Write starts the clients of all regions. It may be called again after stop has returned.
func (s Script) Write(ctx context.Context) (stop func()) { return start(ctx, s.clients) }

// start runs a function in the background. stop cancels it and waits, and may be called more than once.
func start(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Kept checks that the state of a node has every acknowledged write. The clients must have stopped.
func (s Script) Kept(node string, state *history.State) (check.Result, error) {
	ops, err := history.Operations(s.Log.Lines())
	if err != nil {
		return check.Result{}, err
	}
	return check.Kept(ops, node, state), nil
}

// Judge reads the state of every region and adds the result of each checker to t. The clients must have stopped, the regions
// must be equal, and the watches must still run. If a check fails, it saves the history in a temporary file.
func (s Script) Judge(ctx context.Context, t *tally.Tally) error {
	s.Log.Mark(history.MarkQuiet)
	states := map[string]*history.State{}
	for _, site := range s.sites {
		state, err := site.read(ctx)
		if err != nil {
			return fmt.Errorf("the last read of %s: %w", site.name, err)
		}
		states[site.name] = state
		_ = site.Shown(ctx, state.Revision) // the checker reports a watch that is behind
	}
	lines := s.Log.Lines()
	ops, err := history.Operations(lines)
	if err != nil {
		return err
	}
	var results []check.Result
	for _, site := range s.sites {
		name := site.name
		results = append(results, check.Linearizable(ops, name, scriptLimit), check.Revisions(ops, name), check.Kept(ops, name, states[name]))
		if len(s.watchers) == 0 {
			continue
		}
		results = append(results, check.Watches(lines, ops, name))
		for _, source := range s.sites {
			if source != site {
				results = append(results, check.Feed(lines, name, source.name))
			}
		}
	}
	if len(s.sites) > 1 {
		results = append(results, check.Same(lines))
	}
	failed := t.Failed()
	for _, r := range results {
		t.Check(r.Passed(), "%s", r.String())
	}
	if t.Failed() == failed {
		return nil
	}
	return save(lines)
}

func save(lines []history.Line) error {
	dir, err := os.MkdirTemp("", "supercluster-chaos-")
	if err != nil {
		return err
	}
	path := filepath.Join(dir, "history.jsonl")
	fmt.Println("     the history is in", path)
	return history.Write(path, lines)
}

// Insert writes one new key as a further client, and reports whether the write was acknowledged.
func (s *Site) Insert(ctx context.Context) bool {
	c := s.newClient(firstInserter + int(s.run.inserters.Add(1)))
	return c.insert(ctx, c.server())
}

// Writes returns the number of writes that were acknowledged, and of those whose outcome is unknown.
func (s *Site) Writes() (acknowledged, unknown int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acknowledged, s.unknown
}

// WrittenSince reports whether a write that began after a time has been acknowledged.
func (s *Site) WrittenSince(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest.After(t)
}

// DiscardResponses makes clients ignore the responses to their writes, or stop doing so. A client of a machine without power
// receives nothing, whereas a sync that is in progress while a file system shuts down may still report success.
func (s *Site) DiscardResponses(discard bool) { s.discard.Store(discard) }
