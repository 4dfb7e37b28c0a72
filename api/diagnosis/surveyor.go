package diagnosis

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
)

const (
	// askTimeout bounds each question of a survey.
	askTimeout = 2 * time.Second
	// reuseFor is how long a survey answers further requests.
	reuseFor = 2 * time.Second
)

// Sources are what a Surveyor asks. Their answers are shared between callers, so they must not
// depend on who calls.
type Sources struct {
	// Node is the name of this node.
	Node string
	// ElectionTimeout is that of this node. Zero means the default.
	ElectionTimeout time.Duration
	// Own describes this node without asking any other.
	Own func() *pb.GetStatusResponse
	// Metrics serves this node's /metrics. It may be nil.
	Metrics http.Handler
	// Call calls another node over the node channel.
	Call func(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)

	Status     func(context.Context) (*pb.GetStatusResponse, error)
	Members    func(context.Context) (*pb.ListMembersResponse, error)
	Federation func(context.Context) (*pb.GetFederationResponse, error)
	Schedules  func(context.Context) (*pb.ListScheduleStatusResponse, error)
}

// Surveyor surveys a region from one of its nodes.
type Surveyor struct {
	from Sources
	// turn is held during a survey, and guards last and ended.
	turn  chan struct{}
	last  *Survey
	ended time.Time
}

// NewSurveyor returns a Surveyor. It starts nothing.
func NewSurveyor(from Sources) *Surveyor {
	return &Surveyor{from: from, turn: make(chan struct{}, 1)}
}

// Survey returns a recent survey. Concurrent callers share one.
func (v *Surveyor) Survey(ctx context.Context) (*Survey, error) {
	select {
	case v.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { <-v.turn }()
	if v.last == nil || time.Since(v.ended) >= reuseFor {
		// Others will use the result, so it must not depend on this caller staying.
		v.last = v.collect(context.WithoutCancel(ctx))
		v.ended = time.Now()
	}
	return v.last, nil
}

// collect asks its questions concurrently, so that one that hangs does not cost the other answers.
func (v *Surveyor) collect(ctx context.Context) *Survey {
	s := &Survey{Now: time.Now(), By: v.from.Node}
	var calls sync.WaitGroup
	var statusErr error
	calls.Go(func() { s.Status, statusErr = ask(ctx, v.timeout(), v.from.Status) })
	calls.Go(func() { s.Federation, s.FederationErr = ask(ctx, v.timeout(), v.from.Federation) })
	calls.Go(func() { s.Schedules, s.SchedulesErr = ask(ctx, v.timeout(), v.from.Schedules) })
	members, err := ask(ctx, v.timeout(), v.from.Members)
	s.Nodes = make([]Node, len(members.GetMembers()))
	for i, m := range members.GetMembers() {
		s.Nodes[i].Member = m
		if m.GetAlive() {
			calls.Go(func() { v.surveyNode(ctx, &s.Nodes[i]) })
		}
	}
	calls.Wait()
	s.Err = errors.Join(statusErr, err)
	return s
}

func (v *Surveyor) timeout() time.Duration {
	return election.Timeout(v.from.ElectionTimeout).Extend(askTimeout, 0.25)
}

func ask[T any](ctx context.Context, within time.Duration, question func(context.Context) (*T, error)) (*T, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	answer, err := question(ctx)
	switch {
	case err == nil:
		return answer, nil
	case ctx.Err() != nil:
		return nil, fault.New(fault.Unavailable, "no response within %v", within)
	}
	// A finding leaves the process, so it omits the cause of an error as every response does.
	if e, ok := fault.As(err); ok {
		return nil, fault.New(e.Kind, "%s", e.Text())
	}
	return nil, fault.New(fault.Internal, "internal error")
}

func (v *Surveyor) surveyNode(ctx context.Context, n *Node) {
	n.Sent = time.Now()
	answer, err := ask(ctx, v.timeout(), func(ctx context.Context) (*pb.NodeSurvey, error) {
		if n.Name() == v.from.Node {
			return v.own(ctx), nil
		}
		data, err := v.from.Call(ctx, n.Name(), noderpc.Survey, nil)
		if err != nil {
			return nil, err
		}
		answer := &pb.NodeSurvey{}
		return answer, proto.Unmarshal(data, answer)
	})
	n.Received = time.Now()
	if n.Err = err; err == nil {
		n.Status, n.Metrics, n.Date = answer.GetStatus(), answer.GetMetrics(), answer.GetTime().AsTime()
	}
}

// Handle serves noderpc.Survey.
func (v *Surveyor) Handle(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	return proto.Marshal(v.own(ctx))
}

func (v *Surveyor) own(ctx context.Context) *pb.NodeSurvey {
	return &pb.NodeSurvey{Status: v.from.Own(), Metrics: readGauges(ctx, v.from.Metrics), Time: timestamppb.Now()}
}

// readGauges returns the samples of the metrics that the checks read.
func readGauges(ctx context.Context, metrics http.Handler) string {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil)
	if err != nil || metrics == nil {
		return ""
	}
	page := &metricsPage{header: http.Header{}}
	metrics.ServeHTTP(page, request)
	var kept strings.Builder
	for line := range strings.Lines(page.String()) {
		if slices.ContainsFunc(gauges, func(name string) bool { return isSample(line, name) }) {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

// metricsPage is an http.ResponseWriter that keeps the body.
type metricsPage struct {
	bytes.Buffer
	header http.Header
}

func (p *metricsPage) Header() http.Header { return p.header }
func (*metricsPage) WriteHeader(int)       {}
