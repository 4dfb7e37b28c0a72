// Package local holds the services and checks of the agent's node, runs the checks, and saves what
// the API has registered.
//
// Invariants:
//
//	I1 a change is saved before it takes effect; if that fails, nothing changes
//	I2 every check of a service has its service
//	I3 only definition files add script checks; a script is never saved or restored
//	I4 a check keeps its status when it is defined again
//
// A State is safe for concurrent use.
package local

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"supercluster/agent/consul/checks"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// The limits of one node.
const (
	MaxServices = 2048
	MaxChecks   = 4096
	// maxServiceChecks is the limit of the catalog. On the node, serfHealth counts against it.
	maxServiceChecks = 16
	maxNodeChecks    = maxServiceChecks - 1
	// maxSaved limits the encoded size of what the API has registered.
	maxSaved = 32 << 20
)

// Origin is who has defined a service or check.
type Origin struct {
	// Credential is what the definition is synced with.
	Credential upstream.Credential
	File       bool `json:"-"`
}

// Service is a service of the node.
type Service struct {
	Service *wire.Service
	Origin
	// fileTags are the tags of the definition file, which the catalog may have overridden.
	fileTags []string
}

// Check is a check of the node or of one of its services.
type Check struct {
	// Definition of a maintenance check has only the IDs, and the reason in Notes.
	Definition  *wire.CheckDefinition
	Maintenance bool `json:",omitempty"`
	// Seen is set once the catalog has shown this maintenance. It is the CreateIndex of the service or node there.
	Seen uint64 `json:",omitempty"`
	// Source is the file and line of the definition, for the errors of ReplaceFiles.
	Source string `json:"-"`
	Origin
}

// definitions are replaced as a whole, and their values are never changed.
type definitions struct {
	Services map[string]Service
	Checks   map[string]Check
	// Ended has the maintenance checks that were removed here, but not yet in the catalog.
	Ended map[string]upstream.Credential
	// Unconfirmed has the registrations that were accepted without the servers, by a unique ID.
	Unconfirmed map[string]Registration
	// Replaced has what they have replaced, by the same ID.
	Replaced map[string]replaced `json:",omitempty"`
	// attached has the checks that files define for services of the API.
	attached map[string]Check
	// AttachedTo has the IDs of these services. It is saved, so that the files stay valid while one is deregistered.
	AttachedTo map[string]bool `json:",omitempty"`
}

func (d definitions) clone() definitions {
	return definitions{
		maps.Clone(d.Services), maps.Clone(d.Checks), maps.Clone(d.Ended), maps.Clone(d.Unconfirmed), maps.Clone(d.Replaced),
		maps.Clone(d.attached), maps.Clone(d.AttachedTo),
	}
}

// checkLimits rejects more than an agent or the catalog can hold. The failure of a check that is
// missing from the catalog would go unnoticed.
func (d definitions) checkLimits() error {
	if len(d.Services) > MaxServices || len(d.Checks) > MaxChecks {
		return fault.New(fault.Exhausted, "an agent can have at most %d services and %d checks", MaxServices, MaxChecks)
	}
	counts := map[string]int{}
	for _, c := range d.Checks {
		if !c.Maintenance {
			counts[c.Definition.ServiceID]++
		}
	}
	const hint = "combine several checks in one script"
	if n := counts[""]; n > maxNodeChecks {
		return fault.New(fault.Invalid, "the node has %d checks, the limit is %d", n, maxNodeChecks).WithHint(hint + ", or move some to a service")
	}
	for id, n := range counts {
		if n > maxServiceChecks {
			return fault.New(fault.Invalid, "service %q has %d checks, the limit is %d", id, n, maxServiceChecks).WithHint(hint)
		}
	}
	return nil
}

// Result is a check with its status.
type Result struct {
	Check *wire.Check
	Origin
	// Seen is that of the Check.
	Seen uint64
}

// Snapshot is the state at one time. It must not be changed.
type Snapshot struct {
	Services map[string]Service
	Checks   map[string]Result
	Ended    map[string]upstream.Credential
	// Changed is closed when there is a newer snapshot.
	Changed <-chan struct{}
	defined definitions
}

// Config holds the dependencies of a State.
type Config struct {
	Node string
	// NodeTTL is for how long the saved results of checks without a TTL are valid.
	NodeTTL time.Duration
	// Directory is nil if nothing is saved.
	Directory *Directory
	// Runner validates a check, and returns its runner. That is nil for a TTL check and for an alias of
	// this node. It starts nothing.
	Runner func(Check) (checks.Runner, error)
	Log    *slog.Logger
}

// State is the state of the node.
type State struct {
	cfg Config
	// wake tells Run that a check or a deadline has changed.
	wake chan struct{}

	// writing serializes changes of the definitions, so that reads do not wait for the disk.
	writing sync.Mutex
	// saved is the content of the file of definitions.
	saved string
	// lastReplaced has what the latest version of each registration has replaced, for Defer.
	lastReplaced map[Registration]replaced

	// confirming guards undos, which has the ways to undo each unconfirmed registration, the latest last.
	confirming sync.Mutex
	undos      map[Registration][]func() error

	mu       sync.Mutex
	defined  definitions
	runs     map[string]*run
	snapshot *Snapshot // nil if it is outdated
	changed  chan struct{}
	// unsaved is set if a status has changed since it was saved.
	unsaved bool
	// inherited has the checks that the catalog had at tookOver, until a local check takes their status.
	inherited map[string]*wire.Check
	tookOver  time.Time
}

// New returns the saved state together with the definitions of files. It starts nothing.
func New(cfg Config, services []Service, defined []Check) (*State, error) {
	s := &State{cfg: cfg, wake: make(chan struct{}, 1), changed: make(chan struct{}), runs: map[string]*run{}}
	s.defined = definitions{
		map[string]Service{},
		map[string]Check{},
		map[string]upstream.Credential{},
		map[string]Registration{},
		map[string]replaced{},
		map[string]Check{},
		map[string]bool{},
	}
	s.undos, s.lastReplaced = map[Registration][]func() error{}, map[Registration]replaced{}
	if err := s.restore(); err != nil {
		return nil, err
	}
	for _, r := range s.defined.Unconfirmed {
		s.undos[r] = []func() error{nil}
	}
	return s, s.ReplaceFiles(services, defined)
}

// Snapshot returns the current state.
func (s *State) Snapshot() *Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.snapshot == nil {
		s.snapshot = &Snapshot{Services: s.defined.Services, Checks: make(map[string]Result, len(s.runs)), Ended: s.defined.Ended, Changed: s.changed, defined: s.defined}
		for id, c := range s.defined.Checks {
			s.snapshot.Checks[id] = Result{s.describe(c, s.runs[id]), c.Origin, c.Seen}
		}
	}
	return s.snapshot
}

func (s *State) describe(c Check, r *run) *wire.Check {
	service := s.defined.Services[c.Definition.ServiceID].Service
	out := convert.DefinedCheck(c.Definition, s.cfg.Node, service)
	if out.Status, out.Output = r.Status, r.Output; c.Maintenance {
		m := convert.MaintenanceCheck(s.cfg.Node, out.ServiceID, out.Notes)
		m.ServiceName, m.ServiceTags = out.ServiceName, out.ServiceTags
		return m
	}
	return out
}

// publish announces a change. The caller holds mu.
func (s *State) publish() {
	close(s.changed)
	s.snapshot, s.changed = nil, make(chan struct{})
	s.wakeUp()
}

func (s *State) wakeUp() {
	lifecycle.Wake(s.wake)
}

// update applies a change to a copy of the definitions, saves it, and makes it current.
func (s *State) update(change func(next definitions) error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	next := s.defined.clone()
	if err := change(next); err != nil {
		return err
	}
	maps.DeleteFunc(next.Checks, func(_ string, c Check) bool {
		return c.Definition.ServiceID != "" && next.Services[c.Definition.ServiceID].Service == nil
	})
	maps.DeleteFunc(next.Replaced, func(id string, _ replaced) bool { return !next.has(next.Unconfirmed[id]) })
	if err := next.checkLimits(); err != nil {
		return err
	}
	runners := map[string]checks.Runner{}
	for _, id := range slices.Sorted(maps.Keys(next.Checks)) {
		if c := next.Checks[id]; !c.Maintenance && !s.isRunning(c) {
			var err error
			if runners[id], err = s.cfg.Runner(c); err != nil {
				return err
			}
		}
	}
	if err := s.save(next); err != nil {
		return err
	}
	maps.DeleteFunc(s.lastReplaced, func(r Registration, _ replaced) bool { return !next.has(r) })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.defined = next
	s.adopt(runners)
	s.publish()
	return nil
}
