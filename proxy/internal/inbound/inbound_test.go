package inbound

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/stats"
	"supercluster/registry/intention"
	"supercluster/xds/sidecar"
)

const member, stranger = "spiffe://dc1/tenant/own/", "spiffe://dc1/tenant/other/"

func portsOf(t *testing.T, p intention.Policy, counts *stats.Registry) *Ports {
	t.Helper()
	port := &pb.BuiltinInboundPort{Fallback: true, Protocol: pb.Protocol_PROTOCOL_HTTP, Intentions: p.Message()}
	ports, err := New(&pb.BuiltinInbound{Ports: []*pb.BuiltinInboundPort{port}}, Env{
		Stats: counts, Log: func([]byte) {},
		Serve: func(*pb.BuiltinInboundPort, *pb.BuiltinCallerAccess, *filter.Scope) (filter.Next, error) {
			return nil, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return ports
}

func callerOf(ports *Ports, id string) *Caller {
	c := NewCaller(&message.Conn{Remote: netip.MustParseAddrPort("192.0.2.1:1")}, Target{}, ports.Find(Target{}))
	c.ID = id
	return c
}

func requestFor(path string) *message.Request {
	return &message.Request{Method: "GET", Start: time.Now(), Facts: message.Facts{Path: path}}
}

// randomRules returns rules in order of precedence, with the ranks that their sources have.
func randomRules(random *rand.Rand, actions ...pb.IntentionAction) (all []intention.Rule) {
	conditions := []*intention.Condition{
		nil, nil, {Op: intention.Equals, Subject: intention.Path, Value: "/a"}, {Op: intention.Matches, Subject: intention.Path, Value: "/[ab]"},
	}
	for _, source := range []intention.Rule{
		{Rank: 4, Callers: intention.Callers{IDs: []string{member + "web"}}},
		{Rank: 4, Callers: intention.Callers{IDs: []string{stranger + "web"}}},
		{Rank: 2, Callers: intention.Callers{Prefixes: []string{member}}},
		{Callers: intention.Callers{Everyone: true}},
	} {
		for _, source.Action = range actions {
			if random.IntN(4) == 0 {
				source.Intention, source.Requests = &pb.Intention{Name: fmt.Sprint(len(all))}, conditions[random.IntN(len(conditions))]
				all = append(all, source)
			}
		}
	}
	return all
}

func TestGrant_DecidesAsThePolicy(t *testing.T) {
	random := rand.New(rand.NewPCG(98, 2))
	for range 3000 {
		p := intention.Policy{Members: intention.Callers{Prefixes: []string{member}}}
		p.Strict, p.DefaultAction = random.IntN(4) == 0, pb.IntentionAction(1+random.IntN(3))
		if random.IntN(3) > 0 {
			p.Rules = randomRules(random, intention.Deny, intention.Audit, intention.Allow)
		} else {
			veto := intention.Policy{Members: p.Members, Rules: randomRules(random, intention.Deny, intention.Allow)}
			veto.DefaultAction = intention.Allow
			p.Rules, p.Vetoes = randomRules(random, intention.Audit, intention.Allow), []intention.Policy{veto}
		}
		ports := portsOf(t, p, nil)
		for _, id := range []string{"", member + "web", member + "job", stranger + "web", stranger + "job"} {
			g := ports.Grant(callerOf(ports, id))
			for _, path := range []string{"/a", "/b", "/c"} {
				want, _ := sidecar.CountOf(p.Decide(id, intention.Request{intention.Path: path}))
				if got := g.Decide(requestFor(path)).count.Outcome; got != want || g.Closed() && want != sidecar.Denied {
					t.Fatalf("%q to %s is %s, want %s; closed: %t; policy: %v", id, path, got, want, g.Closed(), p.Message())
				}
			}
		}
	}
}

func TestGrant_AnAllowedRequestAllocatesNothing(t *testing.T) {
	for _, requests := range []*intention.Condition{nil, {Op: intention.HasPrefix, Subject: intention.Path, Value: "/a"}} {
		p := intention.Policy{Members: intention.Callers{Prefixes: []string{member}}}
		p.Rules = []intention.Rule{{Action: intention.Allow, Callers: p.Members, Rank: 2, Requests: requests}}
		ports, r, res := portsOf(t, p, stats.New(0)), requestFor("/a"), &message.Response{Status: 200}
		c := callerOf(ports, member+"web")
		if n := testing.AllocsPerRun(100, func() {
			ports.Grant(c).Decide(r).BeginRequest(r)
			FinishRequest(r, res)
		}); n != 0 || !ports.Grant(c).Decide(r).Allowed() {
			t.Errorf("%v allocations with the condition %v", n, requests)
		}
	}
}
