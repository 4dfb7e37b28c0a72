package limits

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/limits/rule"
	"supercluster/registry"
	"supercluster/registry/access"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var nodeNames = []string{"n1", "n2", "n3"}

// region is three nodes in virtual time, 0.2 ms from each other.
type region struct {
	t     *testing.T
	calls atomic.Int64

	mu     sync.Mutex
	nodes  map[string]*Service
	silent string // takes calls and answers none
}

func newRegion(t *testing.T) *region {
	r := &region{t: t, nodes: map[string]*Service{}}
	for _, name := range nodeNames {
		r.start(name)
		time.Sleep(time.Hour + 333*time.Millisecond) // clocks and sweeps are apart
	}
	return r
}

func (r *region) start(name string) {
	line := &lineOf{region: r}
	s, err := New(Config{
		Node: name, Nodes: line, View: func() *registry.View { return registry.Empty("dc1") },
		Caller: func(context.Context) access.Principal {
			return access.Principal{Name: "edge-1", Role: access.RoleProxy, Tenant: "acme"}
		},
	})
	if err != nil {
		r.t.Fatal(err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes[name], line.own = s, s
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(r.t.Context()) })
	r.t.Cleanup(running.Wait)
}

// cut takes a node off the network. To the others it is dead.
func (r *region) cut(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.nodes, name)
}

// node returns one of the connected nodes.
func (r *region) node(n int) *Service {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nodes[slices.Sorted(maps.Keys(r.nodes))[n%len(r.nodes)]]
}

type lineOf struct {
	*region
	own *Service
}

func (l *lineOf) Connected() (others []string, majority bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, s := range l.nodes {
		if s != l.own && l.nodes[l.own.cfg.Node] == l.own {
			others = append(others, name)
		}
	}
	return others, len(others) > 0
}

func (l *lineOf) Call(ctx context.Context, node string, _ uint8, payload []byte) ([]byte, error) {
	l.calls.Add(1)
	time.Sleep(200 * time.Microsecond)
	defer time.Sleep(200 * time.Microsecond)
	l.mu.Lock()
	to, connected, silent := l.nodes[node], l.nodes[l.own.cfg.Node] == l.own, l.silent == node
	l.mu.Unlock()
	if silent {
		<-ctx.Done()
	}
	if to == nil || !connected || silent {
		return nil, errors.New("no connection")
	}
	return to.Handle(ctx, l.own.cfg.Node, payload)
}

func rateOf(requests uint32, per time.Duration) rule.Rule {
	return rule.Rule{Tenant: "acme", Namespace: "default", Policy: "shop", Requests: requests, Per: per, Burst: requests}
}

func (r *region) charges(s *Service, value string, rules ...rule.Rule) (all []charge) {
	for _, one := range rules {
		x, err := s.chargeOf(r.t.Context(), one.String(), one.IsRate(), []byte(value))
		if err != nil {
			r.t.Error(err)
		}
		all = append(all, x)
	}
	return all
}

func (r *region) request(s *Service, value string, rules ...rule.Rule) verdict {
	ctx, cancel := context.WithTimeout(r.t.Context(), 250*time.Millisecond)
	defer cancel()
	return s.admit(ctx, r.charges(s, value, rules...))
}

// admitted sends requests one after the other, to the nodes in turn.
func (r *region) admitted(requests int, value string, rules ...rule.Rule) (n int) {
	for i := range requests {
		if r.request(r.node(i), value, rules...).admitted {
			n++
		}
	}
	return n
}

func ownerOf(value string, of rule.Rule) string {
	owner, _ := ownersOf(keyOf([]byte(value), []byte(of.String())), nodeNames)
	return owner
}
