package health

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/memregion"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// region adds health runners to an in-memory region. Its live nodes call each other directly.
type region struct {
	memregion.Views
	t testing.TB

	mu          sync.Mutex
	proposals   int // by runners, since the last call of counts
	counted     int // commits that counts has seen
	nodes       map[string]*Runner
	alive       []string
	unreachable map[string]bool // nodes that cannot be called
	calls       int
}

func newRegion(t testing.TB) *region {
	return &region{Views: memregion.New(t).Views(), t: t, nodes: map[string]*Runner{}, unreachable: map[string]bool{}}
}

func (r *region) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() == nil {
		r.proposals++
	}
	return r.Views.Propose(ctx, op)
}

// imported adds records of the region with alias 2 to the view.
func (r *region) imported(records ...record.Record) {
	var events []record.Event
	for _, rec := range records {
		rec.Key.Shard, rec.Key.Tenant, rec.Key.Namespace, rec.Key.Scope = record.ShardData, 1, 1, 2
		rec.Origin = record.Origin{Home: [16]byte{2}, HomeRevision: 9}
		events = append(events, record.Event{Type: record.EventPut, Record: rec})
	}
	r.Inject(events...)
}

// counts returns the operations and transitions since the last call.
func (r *region) counts() (proposals, statuses int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.Commits()[r.counted:] {
		r.counted++
		for _, e := range c.Events {
			if e.Record.Key.Kind == record.KindCheckStatus && e.Type == record.EventPut && e.Record.Key.Scope == record.ScopeRegion {
				statuses++
			}
		}
	}
	proposals, r.proposals = r.proposals, 0
	return proposals, statuses
}

func (r *region) must(op record.Op, err error) {
	r.t.Helper()
	if err := registry.Outcome(op, r.Must(op, err)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *region) register(in *pb.Instance) {
	r.t.Helper()
	op, _, err := registry.RegisterOp(r.View(), in, registry.Write{})
	r.must(op, err)
}

func (r *region) deregister(service, id string) {
	r.t.Helper()
	op, err := registry.DeregisterOp(r.View(), key(service, id), registry.Write{})
	r.must(op, err)
}

func (r *region) drain(service, id string) {
	r.t.Helper()
	op, err := registry.DrainOp(r.View(), key(service, id), time.Now().Add(time.Hour), registry.Write{})
	r.must(op, err)
}

// health returns an instance's health in the view; unspecified if it does not exist.
func (r *region) health(service, id string) pb.Health {
	in, ok := r.View().Instance(key(service, id))
	if !ok {
		return pb.Health_HEALTH_UNSPECIFIED
	}
	return in.Health
}

// output returns the output of the last transition of an instance's first check.
func (r *region) output(service, id string) string {
	in, ok := r.View().Instance(key(service, id))
	if !ok || in.Status[0] == nil {
		return ""
	}
	return in.Status[0].GetOutput()
}

// node adds a node to the region without starting it.
func (r *region) node(name string) *Runner {
	n := New(Config{
		Views: r, Propose: r.Propose, Node: name,
		Alive: func() []string {
			r.mu.Lock()
			defer r.mu.Unlock()
			return slices.Clone(r.alive)
		},
		Call: func(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
			r.mu.Lock()
			to, unreachable := r.nodes[node], r.unreachable[node]
			r.calls++
			r.mu.Unlock()
			if to == nil || unreachable || method != HeartbeatMethod {
				return nil, fault.New(fault.Unavailable, "node %s does not answer", node)
			}
			return to.HandleHeartbeat(ctx, name, payload)
		},
	})
	r.mu.Lock()
	r.nodes[name] = n
	r.alive = slices.Sorted(maps.Keys(r.nodes))
	r.mu.Unlock()
	return n
}

// kill makes a node unreachable. removeNode removes it from the set of live nodes, as when the others notice.
func (r *region) kill(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unreachable[name] = true
}

func (r *region) removeNode(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.nodes, name)
	r.alive = slices.Sorted(maps.Keys(r.nodes))
}

// run starts a node and returns the function that stops it.
func run(t testing.TB, n *Runner) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	return sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
}

func key(service, id string) registry.InstanceKey {
	return registry.ServiceOf("", "", service).Instance(id)
}

func seconds(n float64) *durationpb.Duration {
	return durationpb.New(time.Duration(n * float64(time.Second)))
}

// tcpInstance is an instance with one active check.
func tcpInstance(service, id string, interval float64) *pb.Instance {
	return &pb.Instance{
		Service: service, Id: id, Address: "10.0.0.1", Port: 80,
		Checks: []*pb.Check{{Id: "tcp", Type: pb.CheckType_CHECK_TYPE_TCP, Interval: seconds(interval), Fall: 2, Rise: 1}},
	}
}

// ttlInstance is an instance with one TTL check.
func ttlInstance(service, id string, ttl float64) *pb.Instance {
	return &pb.Instance{
		Service: service, Id: id, Address: "10.0.0.1", Port: 80,
		Checks: []*pb.Check{{Id: "ttl", Type: pb.CheckType_CHECK_TYPE_TTL, Ttl: seconds(ttl)}},
	}
}

const (
	passing  = pb.Health_HEALTH_PASSING
	warning  = pb.Health_HEALTH_WARNING
	critical = pb.Health_HEALTH_CRITICAL
)
