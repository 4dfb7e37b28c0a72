//go:build integration

package discovery

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/live"
	"supercluster/test/testutil/testnode"
	"supercluster/test/testutil/wait"
)

var home = registry.NamespaceOf("", "")

// node is a real region of one node. Tests start and stop runners on it, which is what a leader change does.
type node struct {
	*testing.T
	region *region.Region
	views  *live.Runner
	runner *Runner
	stop   func()
	// sources has the sources by the name of their resource, and token the value of every secret.
	sources sync.Map
	token   atomic.Value
	// proposals counts the writes of the runners.
	proposals atomic.Int64
}

type countingRegion struct {
	*region.Region
	proposals *atomic.Int64
}

func (r countingRegion) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	r.proposals.Add(1)
	return r.Region.Propose(ctx, op)
}

func newNode(t *testing.T) *node {
	t.Parallel()
	n := &node{T: t}
	started := testnode.Start(t, region.Config{})
	n.region, n.views = started.Region, started.Views
	n.start()
	return n
}

func (n *node) check(err error) {
	n.Helper()
	if err != nil {
		n.Fatal(err)
	}
}

// start starts a runner, which knows only what the store has.
func (n *node) start() {
	factory := func(spec *pb.Discovery, env Environment) (Provider, error) {
		return &fakeProvider{n.source(spec.GetName()), spec, env}, nil
	}
	var err error
	n.runner, err = New(Config{
		Region: countingRegion{n.region, &n.proposals}, Views: n.views, Node: "n1", Factories: map[string]Factory{"consul": factory, "kubernetes": factory},
		Secret: func(context.Context, string, registry.Ref) (*pb.SecretValue, error) {
			return &pb.SecretValue{Fields: map[string]string{"value": n.token.Load().(string)}}, nil
		},
		IsServer: func(netip.AddrPort) bool { return false }, Log: slog.New(slog.DiscardHandler), Meter: noop.NewMeterProvider().Meter(""),
	})
	n.check(err)
	n.stop = testnode.Run(n.T, n.runner.Run)
}

func (n *node) restart() {
	n.stop()
	n.start()
}

func write() registry.Write {
	return registry.Write{Writer: record.Writer{Time: time.Now().UnixNano()}, NewID: func() (id [16]byte) {
		_, _ = rand.Read(id[:]) // it does not fail
		return id
	}}
}

func (n *node) do(op record.Op, err error) {
	n.Helper()
	n.check(err)
	res, err := n.region.Propose(n.Context(), op)
	n.check(errors.Join(err, registry.Outcome(op, res)))
	n.check(n.views.Wait(n.Context(), n.region.Freshness().Positions))
}

func (n *node) putResource(r *pb.Resource) {
	n.Helper()
	op, _, err := registry.PutResourceOp(n.views.View(), r, registry.Condition{}, write())
	n.do(op, err)
}

// put writes a resource with more fields in text format. Without a source among them, it is a Consul.
func (n *node) put(name, fields string) {
	n.Helper()
	m := &pb.Discovery{}
	n.check(prototext.Unmarshal([]byte(fields), m))
	if m.Name = name; m.GetKubernetes() == nil && m.GetConsul() == nil {
		m.Consul = &pb.ConsulDiscovery{}
	}
	if c := m.GetConsul(); c != nil && c.GetAddress() == "" {
		c.Address = "http://consul.invalid"
	}
	n.putResource(registry.ResourceOf(record.KindDiscovery, m))
}

func (n *node) delete(name string) {
	n.Helper()
	n.do(registry.DeleteResourceOp(n.views.View(), refTo(home, name), 0, write()))
}

func (n *node) register(in *pb.Instance) {
	n.Helper()
	op, _, err := registry.RegisterOp(n.views.View(), in, write())
	n.do(op, err)
}

func (n *node) instance(service, id string) *pb.Instance {
	if in, ok := n.views.View().Instance(home.Service(service).Instance(id)); ok {
		return in.Answer()
	}
	return nil
}

func (n *node) awaitCount(want int) {
	n.Helper()
	wait.For(n, 30*time.Second, fmt.Sprint(want, " instances"), func() bool { return n.views.View().InstanceCount() == want })
}

// awaitStatus waits for a state, and for the fields of the status in compact text format to contain some texts.
func (n *node) awaitStatus(name, state string, texts ...string) (s *pb.DiscoveryStatus) {
	n.Helper()
	defer func() {
		if n.Failed() {
			n.Logf("last status: %v", s)
		}
	}()
	wait.For(n, 30*time.Second, fmt.Sprintf("the state %s with %q", state, texts), func() bool {
		s = n.runner.term.Load().worker(refTo(home, name)).status(time.Now())
		text := strings.Join(strings.Fields(prototext.MarshalOptions{}.Format(s)), " ") + " "
		return s.GetState() == state && !slices.ContainsFunc(texts, func(want string) bool { return !strings.Contains(text, want) })
	})
	return s
}

// settle returns once the worker has made another step and has nothing to write. It needs a source that
// works, and reports a problem there to observe the step.
func (n *node) settle(name string) {
	n.Helper()
	for _, reason := range []string{"settling", ""} {
		n.source(name).with(func(sink Sink) { sink.Problem("marker", reason) })
		wait.For(n, 30*time.Second, "a step", func() bool {
			s := n.runner.term.Load().worker(refTo(home, name)).status(time.Now())
			marked := slices.ContainsFunc(s.GetProblems(), func(p *pb.DiscoveryProblem) bool { return p.GetObject() == "marker" })
			return marked == (reason != "") && s.GetLag().AsDuration() == 0
		})
	}
}

func (n *node) confirm(name string) (uint32, error) {
	resp, err := n.runner.confirm(n.Context(), &pb.ConfirmDiscoveryRemovalsRequest{Name: name})
	return resp.GetRemoved(), err
}

// fakeSource is a registry in memory, with one group for each endpoint.
type fakeSource struct {
	mu     sync.Mutex
	groups map[string][]Endpoint
	sink   Sink // nil while no provider follows
	lost   chan struct{}
	down   bool
	token  string // that a provider must have, if any
	// registered has what was registered at each address.
	registered map[string][]Endpoint
	// tokens has the last token with which that was done.
	tokens map[string]string
}

func (n *node) source(name string) *fakeSource {
	s, _ := n.sources.LoadOrStore(name, &fakeSource{groups: map[string][]Endpoint{}, registered: map[string][]Endpoint{}, tokens: map[string]string{}})
	return s.(*fakeSource)
}

func endpoint(service string, i int) Endpoint {
	return Endpoint{Service: service, ID: fmt.Sprint("i", i), Address: fmt.Sprintf("10.0.%d.%d", i/250, 1+i%250), Port: 80}
}

func (s *fakeSource) with(fn func(Sink)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sink != nil {
		fn(s.sink)
	}
}

func (s *fakeSource) setGroup(group string, endpoints ...Endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.groups[group] = endpoints; s.sink != nil {
		s.sink.Update(group, slices.Clone(endpoints))
	}
}

func (s *fakeSource) set(e Endpoint) { s.setGroup(e.Service+"/"+e.ID, e) }

func (s *fakeSource) add(service string, from, to int) {
	for i := from; i < to; i++ {
		s.set(endpoint(service, i))
	}
}

func (s *fakeSource) remove(service string, from, to int) {
	for i := from; i < to; i++ {
		s.setGroup(fmt.Sprint(service, "/i", i))
	}
}

// wipe loses all endpoints at once.
func (s *fakeSource) wipe() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if clear(s.groups); s.sink != nil {
		s.sink.Replace(nil)
	}
}

func (s *fakeSource) setDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down = down; down && s.sink != nil {
		s.sink = nil
		close(s.lost)
	}
}

func (s *fakeSource) registeredAt(address string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []string
	for _, e := range s.registered[address] {
		all = append(all, fmt.Sprint(e.Service, "/", e.ID, " ", e.Health))
	}
	return strings.Join(all, ", ")
}

func (s *fakeSource) tokenAt(address string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tokens[address]
}

type fakeProvider struct {
	source *fakeSource
	spec   *pb.Discovery
	env    Environment
}

func (p *fakeProvider) Follow(ctx context.Context, sink Sink) error {
	var token []byte
	if name := p.spec.GetConsul().GetTokenSecret(); name != "" {
		token, _ = p.env.Secret(ctx, name)
	}
	s, lost := p.source, make(chan struct{})
	s.mu.Lock()
	if s.down || s.token != string(token) {
		s.mu.Unlock()
		return fmt.Errorf("refused with the token %q", token)
	}
	s.sink, s.lost = sink, lost
	sink.Replace(maps.Clone(s.groups))
	s.mu.Unlock()
	select {
	case <-ctx.Done():
		s.with(func(Sink) { s.sink = nil })
	case <-lost:
	}
	return errors.New("connection lost")
}

func (p *fakeProvider) Register(ctx context.Context, instances []Endpoint) error {
	token, _ := p.env.Secret(ctx, p.spec.GetConsul().GetTokenSecret())
	p.source.mu.Lock()
	defer p.source.mu.Unlock()
	if p.source.down {
		return errors.New("refused")
	}
	accepted := slices.DeleteFunc(instances, func(e Endpoint) bool { return e.Service == "forbidden" })
	p.source.registered[p.spec.GetConsul().GetAddress()] = accepted
	p.source.tokens[p.spec.GetConsul().GetAddress()] = string(token)
	if missing := len(instances) - len(accepted); missing > 0 {
		return &RefusedError{Reasons: map[string]error{"forbidden": errors.New("permission denied")}, Missing: missing}
	}
	return nil
}
