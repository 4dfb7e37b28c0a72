package timeline

import (
	"context"
	"slices"
	"sort"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/registry/plan"
)

// subject is the service of a query. Numeric IDs are never reused, so they exclude the records of deleted
// tenants and namespaces that had the same names.
type subject struct {
	Service           registry.ServiceKey
	Tenant, Namespace uint32
	Namespaces        []uint32 // all of the tenant, sorted
}

func subjectOf(v *registry.View, k registry.ServiceKey) (subject, error) {
	s := subject{Service: k}
	s.Tenant, s.Namespace, _ = v.NamespaceIDs(k.Tenant, k.Namespace)
	for ns := range v.Namespaces(k.Tenant) {
		s.Namespaces = append(s.Namespaces, ns.GetId())
	}
	slices.Sort(s.Namespaces)
	_, err := v.Resolve("", k.Tenant, k.Namespace)
	return s, err
}

func (s *subject) filter() filter { return filter{record: s.needs, service: s.Service} }

func (s *subject) needs(r *record.Record) bool {
	k := &r.Key
	exists := func(namespace uint32) bool {
		_, found := slices.BinarySearch(s.Namespaces, namespace)
		return k.Tenant == s.Tenant && found
	}
	switch {
	case k.Kind == record.KindTenant:
		return r.Attributes.Flags == uint64(s.Tenant)
	case k.Kind == record.KindNamespace:
		return exists(uint32(r.Attributes.Flags))
	case k.Shard == record.ShardSystem:
		return true
	case !exists(k.Namespace):
		return false
	case k.Kind == record.KindService || slices.Contains(instanceKinds, k.Kind):
		name, _, _ := strings.Cut(k.Name, "/")
		return name == plan.MeshGatewayService || k.Namespace == s.Namespace && (name == s.Service.Name || name == consulname.NodeService)
	}
	return true
}

// State is the input of plan.For at some time. Its view has only what concerns one service.
type State struct {
	View  *registry.View
	Reach *plan.Reach
}

func (r *Recorder) emptyState() State {
	return State{registry.Empty(r.cfg.View().Region()), &plan.Reach{}}
}

func (s State) after(changes ...change) State {
	var events []record.Event
	seen := map[record.Key]bool{} // only the last version of a record is decoded
	for _, c := range slices.Backward(changes) {
		for _, e := range slices.Backward(c.events) {
			if !seen[e.Record.Key] {
				events, seen[e.Record.Key] = append(events, e), true
			}
		}
	}
	slices.Reverse(events)
	for _, c := range changes {
		if c.reach != nil {
			s.Reach = &plan.Reach{Island: c.reach.Island, Regions: c.reach.Regions, Loads: s.Reach.Loads}
			for _, l := range c.reach.Loads { // the filter leaves at most one
				s.Reach.Loads = plan.Loads{l.Service: l.Load}
			}
		}
	}
	if len(events) > 0 {
		s.View, _ = s.View.NextWithLate(nil, events)
	}
	return s
}

// upTo returns the changes that are not after a time.
func upTo(changes []change, t int64) []change {
	return changes[:sort.Search(len(changes), func(i int) bool { return changes[i].time > t })]
}

// span is a segment as a query sees it.
type span struct {
	segment
	next  int64 // the start of the next segment, or the present
	quiet int64 // for the active segment, the time up to which nothing has followed its last frame
}

func acquire(ctx context.Context, slots chan struct{}) (release func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, fault.New(fault.Busy, "too many timeline queries are running").WithHint("try again")
	}
}

func timedOut() error {
	return fault.New(fault.Unavailable, "reading the timeline took too long").WithHint("try again")
}

// beginQuery waits for a turn, and returns the segments that start by a time, newest first.
func (r *Recorder) beginQuery(ctx context.Context, t int64) (all []span, end func(), err error) {
	if end, err = acquire(ctx, r.queries); err != nil {
		return nil, nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var s span
	if r.active != nil {
		if now := r.flush(); r.active != nil {
			s.quiet = now
		}
	}
	s.next = r.cfg.Now().UnixNano() + maxLead
	for _, segment := range slices.Backward(r.segments) {
		if s.segment = *segment; s.start <= t {
			all = append(all, s)
		}
		s = span{next: min(s.start, s.next)}
	}
	return all, end, nil
}

// readSpan returns the changes of a segment that concern a service, and the time up to which they are complete.
func (r *Recorder) readSpan(ctx context.Context, s span, of *subject) ([]change, int64) {
	c := r.read(ctx, &s.segment, of.filter())
	if c.size == s.size {
		c.until = max(c.until, s.quiet)
	}
	if c.until > s.next { // the clock was set back, at some time since the recorder's previous check
		c.until = s.next - int64(staleAfter)
	}
	return c.changes, c.until
}

// localChanges returns the changes that lead to the state at q.Until, or nil if this node has not recorded it.
func (r *Recorder) localChanges(ctx context.Context, q *question) ([]change, error) {
	spans, end, err := r.beginQuery(ctx, q.Until)
	if err != nil {
		return nil, err
	}
	defer end()
	if len(spans) > 0 {
		if changes, until := r.readSpan(ctx, spans[0], &q.Subject); q.Until <= until {
			return upTo(changes, q.Until), nil
		}
	}
	if ctx.Err() != nil {
		return nil, timedOut()
	}
	return nil, nil
}

// localEvents lists the events after q.Since and up to q.Until. If it has enough or ctx ends, it stops early and
// reports a later start.
func (r *Recorder) localEvents(ctx context.Context, q *question) (*pb.GetTimelineResponse, error) {
	spans, end, err := r.beginQuery(ctx, q.Until)
	if err != nil {
		return nil, err
	}
	defer end()
	l := listing{question: q, reached: q.Until, out: &pb.GetTimelineResponse{}}
	for _, s := range spans {
		if l.reached <= q.Since || l.stops(ctx) {
			break
		}
		if changes, until := r.readSpan(ctx, s, &q.Subject); !l.stops(ctx) && until >= s.start {
			l.skipTo(until)
			l.replay(ctx, r.emptyState(), upTo(changes, l.reached), max(s.start, q.Since))
		}
	}
	if !l.out.Truncated {
		l.skipTo(q.Since)
	} else if l.reached == q.Until {
		return nil, timedOut()
	}
	l.out.Since = stamp(l.reached)
	return l.out, nil
}

// listing collects events backward in time.
type listing struct {
	*question
	reached int64
	out     *pb.GetTimelineResponse
}

func (l *listing) stops(ctx context.Context) bool {
	l.out.Truncated = len(l.out.Events) > l.Limit || ctx.Err() != nil
	return l.out.Truncated
}

func (l *listing) skipTo(t int64) {
	if t = max(t, l.Since); t < l.reached {
		l.out.Gaps = append(l.out.Gaps, &pb.TimelineGap{Start: stamp(t), End: stamp(l.reached)})
		l.reached = t
	}
}

// replay adds the events after a time.
func (l *listing) replay(ctx context.Context, s State, changes []change, from int64) {
	if earlier := upTo(changes, from); len(earlier) < len(changes) {
		l.backward(ctx, &differ{key: l.Subject.Service}, s.after(earlier...), changes[len(earlier):])
	}
	if !l.out.Truncated {
		l.reached = from
	}
}

// backward examines the changes that follow a state, newest first, until the listing stops. States can only be
// computed forward, so it halves the changes recursively, which keeps few states in memory.
func (l *listing) backward(ctx context.Context, d *differ, s State, changes []change) {
	if l.stops(ctx) {
		return
	}
	if half := len(changes) / 2; half > 0 {
		l.backward(ctx, d, s.after(changes[:half]...), changes[half:])
		l.backward(ctx, d, s, changes[:half])
		return
	}
	if events := l.shown(d.describe(s, changes[0])); len(events) > 0 {
		l.out.Events = l.newest(append(events, l.out.Events...))
	}
	l.reached = changes[0].time - 1
}

func stamp(t int64) *timestamppb.Timestamp { return timestamppb.New(time.Unix(0, t)) }

func nanos(t *timestamppb.Timestamp) int64 { return t.AsTime().UnixNano() }
