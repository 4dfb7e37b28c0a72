package discovery

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/discoveryspec"
)

// The states of a provider.
const (
	stateStarting  = "starting"
	stateFollowing = "following"
	stateFailing   = "failing"
	stateHolding   = "holding"
	statePaused    = "paused"
)

// report is the state of a worker after a step. It never changes.
type report struct {
	spec                      *pb.Discovery // nil if the resource is deleted
	inbox                     *inbox        // nil if no provider runs
	complete                  bool
	services, instances, held int
	problems                  []*pb.DiscoveryProblem
	problemCount              int
	failure                   string
	behindSince, lastChange   time.Time
	lastContact               time.Time // of an earlier session
}

func (w *worker) publish() {
	r := &report{
		complete: w.link.complete, services: len(w.owned.byService), instances: w.owned.size, held: w.missing.size,
		problems: w.problems.list(), problemCount: len(w.problems.all), behindSince: w.behindSince, lastChange: w.lastChange,
		lastContact: w.lastContact,
	}
	if w.resource != nil {
		r.spec = w.resource.Message
	}
	if w.session != nil {
		r.inbox = w.session.inbox
	}
	if err := cmp.Or(w.writeErr, w.quotaErr); err != nil {
		r.failure = clip("cannot write instances: " + err.Error())
	}
	// The first complete state counts once it is written, so that `following` implies the instances.
	if last := w.report.Load(); last == nil || !last.complete || last.inbox != r.inbox {
		r.complete = r.complete && w.behindSince.IsZero()
	}
	w.report.Store(r)
}

func startingStatus(m *pb.Discovery) *pb.DiscoveryStatus {
	return &pb.DiscoveryStatus{Name: m.GetName(), Provider: discoveryspec.Type(m), State: stateStarting, Lag: durationpb.New(0)}
}

// status returns nil if the worker has no resource. w may be nil.
func (w *worker) status(now time.Time) *pb.DiscoveryStatus {
	if w == nil {
		return nil
	}
	r := w.report.Load()
	if r == nil || r.spec == nil {
		return nil
	}
	s := startingStatus(r.spec)
	s.Services, s.Instances, s.Held = uint32(r.services), uint32(r.instances), uint32(r.held)
	s.Problems, s.ProblemCount, s.LastChange = r.problems, uint32(r.problemCount), timestamp(r.lastChange)
	s.Registered, s.Errors = w.exporter.registered.Load(), w.errors.Load()
	if refused := w.exporter.refused.Load(); refused != nil {
		all := slices.Concat(*refused, r.problems)
		s.Problems, s.ProblemCount = all[:min(len(all), maxListed)], uint32(r.problemCount+len(*refused))
	}
	if r.inbox == nil {
		s.State, s.LastContact = statePaused, timestamp(r.lastContact)
		return s
	}
	l, waitingSince := r.inbox.peek()
	behind := cmp.Or(r.behindSince, waitingSince, now)
	if !l.complete {
		behind = l.began
	} else if l.failure != "" {
		behind = l.contact
	}
	s.LastContact, s.Lag, s.Error = timestamp(cmp.Or(l.contact, r.lastContact)), durationpb.New(max(now.Sub(behind), 0)), cmp.Or(l.failure, r.failure)
	if failure := w.exporter.failure.Load(); failure != nil && s.GetError() == "" {
		s.Error = *failure
	}
	switch {
	case s.GetError() != "":
		s.State = stateFailing
	case !r.complete:
	case r.held > 0:
		s.State = stateHolding
	default:
		s.State = stateFollowing
	}
	return s
}

func timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
