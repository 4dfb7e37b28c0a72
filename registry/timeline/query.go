package timeline

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/registry"
)

const (
	defaultLimit = 100
	// searchTime bounds the search of this node's files, and then the wait for each other node.
	searchTime = 4 * time.Second
)

// question is a query. Its JSON form is the request of noderpc.Timeline.
type question struct {
	Subject      subject
	Since, Until int64
	Limit        int // 0 asks for the state at Until
	show         func(*pb.TimelineEvent) bool
}

func (q *question) shown(events []*pb.TimelineEvent) []*pb.TimelineEvent {
	return slices.DeleteFunc(events, func(e *pb.TimelineEvent) bool { return q.show != nil && !q.show(e) })
}

// newest keeps one event more than the limit, which shows that some were omitted.
func (q *question) newest(events []*pb.TimelineEvent) []*pb.TimelineEvent {
	return events[max(0, len(events)-q.Limit-1):]
}

// newQuestion returns a question about the whole retention period. r may be nil.
func (r *Recorder) newQuestion(k registry.ServiceKey) (*question, error) {
	if r == nil || !r.cfg.Enabled {
		return nil, fault.New(fault.Unsupported, "this server does not record a timeline").WithHint("set timeline.enabled in its configuration")
	}
	s, err := subjectOf(r.cfg.View(), k)
	now := r.cfg.Now().UnixNano()
	return &question{Subject: s, Since: now - int64(r.cfg.Retention), Until: now}, err
}

// parseTime reads a time within the period of a new question.
func (q *question) parseTime(field, text string, ifEmpty int64) (int64, error) {
	now, oldest := time.Unix(0, q.Until), time.Unix(0, q.Since)
	t, err := time.Parse(time.RFC3339, text)
	if ago, notDuration := time.ParseDuration(text); notDuration == nil {
		t, err = now.Add(-ago), nil
	}
	switch {
	case text == "":
		return ifEmpty, nil
	case err != nil:
		return 0, fault.Field(field, "%q is not a time", text).WithHint("use RFC 3339, such as %s, or 10m for ten minutes ago", timeText(now))
	case t.After(now):
		return 0, fault.Field(field, "%s is in the future", timeText(t)).WithReason(fault.InFuture, nil).
			WithHint("the server's time is %s", timeText(now))
	case t.Before(oldest):
		return 0, fault.Field(field, "%s is before the retention period of %v", timeText(t), now.Sub(oldest)).
			WithReason(fault.BeforeRetention, nil).
			WithHint("use a time after %s; the server setting timeline.retention sets the period", timeText(oldest))
	}
	return t.UnixNano(), nil
}

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Moment is the state at a time, as one node recorded it.
type Moment struct {
	State
	Time time.Time
	Node string
}

// At returns what determined the plan of a service at a time, given in RFC 3339 or as a duration before now.
func (r *Recorder) At(ctx context.Context, k registry.ServiceKey, at string) (*Moment, error) {
	q, err := r.newQuestion(k)
	if err != nil {
		return nil, err
	}
	if q.Until, err = q.parseTime("at", at, q.Until); err != nil {
		return nil, err
	}
	release, err := acquire(ctx, r.requests)
	if err != nil {
		return nil, err
	}
	defer release()
	local, cancel := context.WithTimeout(ctx, 2*searchTime)
	defer cancel()
	m := &Moment{Time: time.Unix(0, q.Until), Node: r.cfg.Node}
	changes, err := r.localChanges(local, q)
	if err == nil && len(changes) == 0 {
		changes, m.Node, err = r.remoteChanges(ctx, q)
	}
	if err != nil {
		return nil, err
	}
	if len(changes) == 0 {
		return nil, fault.New(fault.NotFound, "no reachable node has a record of %s", timeText(m.Time)).
			WithHint("the nodes were not recording then, or timeline.max-size has shortened the retention; to see the recorded periods: supercluster timeline %s", k.Name)
	}
	m.State = r.emptyState().after(changes...)
	return m, nil
}

// remoteChanges returns the record of the first node that has one. Without any, it fails if a node did not respond.
func (r *Recorder) remoteChanges(ctx context.Context, q *question) (_ []change, node string, failure error) {
	for ctx, node := range r.otherNodes(ctx) {
		b, err := r.ask(ctx, node, q)
		if changes := readFrames(ctx, bytes.NewReader(b), q.Subject.filter()).changes; len(changes) > 0 {
			return changes, node, nil
		}
		if err = cmp.Or(err, ctx.Err()); err != nil && !fault.Is(err, fault.Unsupported) {
			failure = fault.Wrap(fault.Unavailable, err, "node %s may have a record of that time, but is busy or did not respond", node).WithHint("try again")
		}
	}
	return nil, "", failure
}

// Events lists the changes of a service. show may edit an event, and omits it by returning false.
func (r *Recorder) Events(ctx context.Context, req *pb.GetTimelineRequest, show func(*pb.TimelineEvent) bool) (*pb.GetTimelineResponse, error) {
	q, err := r.newQuestion(registry.ServiceOf(req.GetTenant(), req.GetNamespace(), req.GetService()))
	if err != nil {
		return nil, err
	}
	since, badSince := q.parseTime("since", req.GetSince(), q.Since)
	until, badUntil := q.parseTime("until", req.GetUntil(), q.Until)
	if err := cmp.Or(badSince, badUntil); err != nil {
		return nil, err
	}
	if since > until {
		return nil, fault.Field("since", "must be before `until`")
	}
	q.Since, q.Until, q.Limit, q.show = since, until, cmp.Or(int(req.GetLimit()), defaultLimit), show
	release, err := acquire(ctx, r.requests)
	if err != nil {
		return nil, err
	}
	defer release()
	local, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	out, err := r.localEvents(local, q)
	if err != nil {
		return nil, err
	}
	r.fillGaps(ctx, *q, out)
	trim(out, q.Limit)
	// A gap at the start becomes a later start, unless the caller asked for a time within an outage.
	if len(out.Gaps) > 0 && nanos(out.Gaps[0].Start) == nanos(out.Since) {
		explicit, end := req.GetSince() != "" || req.GetUntil() != "", out.Gaps[0].End
		if !explicit || nanos(end) < until && !r.startedBy(since) {
			out.Since, out.Gaps = end, out.Gaps[1:]
		}
	}
	return out, nil
}

// fillGaps asks the other nodes for the periods that this one has not recorded.
func (r *Recorder) fillGaps(ctx context.Context, q question, out *pb.GetTimelineResponse) {
	for ctx, node := range r.otherNodes(ctx) {
		var left []*pb.TimelineGap
		for _, gap := range out.Gaps {
			q.Since, q.Until = nanos(gap.Start), nanos(gap.End)
			var part pb.GetTimelineResponse
			if b, err := r.ask(ctx, node, &q); err != nil || proto.Unmarshal(b, &part) != nil {
				left = append(left, gap)
				continue
			}
			if len(part.Events) > q.Limit {
				part.Truncated, part.Since = true, part.Events[0].Time
			}
			out.Events, left = append(out.Events, q.shown(part.Events)...), append(left, part.Gaps...)
			if part.Truncated {
				out.Truncated, out.Since = true, part.Since
				break // the other gaps are older
			}
		}
		out.Gaps = left
	}
}

// trim sorts a response and applies the limit.
func trim(out *pb.GetTimelineResponse, limit int) {
	out.Events = slices.DeleteFunc(out.Events, func(e *pb.TimelineEvent) bool { return nanos(e.Time) < nanos(out.Since) })
	slices.SortStableFunc(out.Events, func(a, b *pb.TimelineEvent) int { return cmp.Compare(nanos(a.Time), nanos(b.Time)) })
	if extra := len(out.Events) - limit; extra > 0 {
		out.Events, out.Truncated, out.Since = out.Events[extra:], true, out.Events[extra].Time
	}
	slices.Reverse(out.Gaps)
	out.Gaps = slices.DeleteFunc(out.Gaps, func(g *pb.TimelineGap) bool { return nanos(g.End) <= nanos(out.Since) })
	for _, g := range out.Gaps {
		g.Start = stamp(max(nanos(g.Start), nanos(out.Since)))
	}
}

// startedBy reports whether the oldest file starts by a time.
func (r *Recorder) startedBy(t int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.segments) > 0 && r.segments[0].start <= t
}

// otherNodes yields each node with its own deadline, so that one that hangs leaves time for the rest.
func (r *Recorder) otherNodes(ctx context.Context) iter.Seq2[context.Context, string] {
	nodes := slices.DeleteFunc(slices.Clone(r.cfg.Store.Alive()), func(node string) bool { return node == r.cfg.Node })
	return func(yield func(context.Context, string) bool) {
		for i, node := range nodes {
			limit := searchTime
			if deadline, ok := ctx.Deadline(); ok { // one share remains for the response
				limit = min(limit, time.Until(deadline)/time.Duration(len(nodes)-i+1))
			}
			turn, cancel := context.WithTimeout(ctx, limit)
			more := yield(turn, node)
			cancel()
			if !more {
				return
			}
		}
	}
}

func (r *Recorder) ask(ctx context.Context, node string, q *question) ([]byte, error) {
	b, err := json.Marshal(q)
	if err == nil {
		b, err = r.cfg.Store.Call(ctx, node, noderpc.Timeline, b)
	}
	if err != nil {
		return nil, err
	}
	z, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(z, maxFrame))
}

// Handle serves noderpc.Timeline from this node's files. The response is a frame or a GetTimelineResponse,
// compressed so that a large service fits in one message.
func (r *Recorder) Handle(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(payload, &q); err != nil || q.Limit < 0 {
		return nil, fault.New(fault.Invalid, "the timeline request is malformed")
	}
	ctx, cancel := context.WithTimeout(ctx, searchTime/2)
	defer cancel()
	b, err := r.respond(ctx, &q)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, err = z.Write(b)
	err = errors.Join(err, z.Close())
	return out.Bytes(), err
}

func (r *Recorder) respond(ctx context.Context, q *question) ([]byte, error) {
	if q.Limit == 0 {
		changes, err := r.localChanges(ctx, q)
		if err != nil {
			return nil, err
		}
		return new(frameEncoder).encode(mark{}, changes)
	}
	out, err := r.localEvents(ctx, q)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(out)
}
