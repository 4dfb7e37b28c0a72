package xds

import (
	"fmt"
	"slices"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/resources"
)

func TestSidecar_JoinDelay(t *testing.T) {
	m, b := sidecarBench(t)
	b.pub.joinDelay = time.Hour
	register := func(sidecar int) { m.r.Register(t, "db", 1, withSidecarPort(sidecar)); b.publish() }
	register(0)
	d := b.connectSidecar(nil, "db", resources.MetadataInstance, "1")
	check := func(when string, called uint16, open ...int) {
		t.Helper()
		if got := b.pub.tenants["default"].mesh.Endpoints("db").Tiers[0].Localities[0].Endpoints[0].Addr.Port(); got != called {
			t.Errorf("%s: proxies call port %d, want %d", when, got, called)
		}
		var got, want []string
		for _, e := range d.s.own[resources.Listener].members {
			got = append(got, e.name)
		}
		for _, port := range open {
			want = append(want, "inbound.default.db:1@"+localAddress(port))
		}
		if slices.Sort(got); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: the listeners are %s, want %s", when, got, want)
		}
	}
	register(21001)
	check("joining", 1, 21001)
	m.Intend("no", "web", "db", intention.Deny)
	b.publish()
	check("joining with a deny", 21001, 21001)
	m.ForgetIntentions()
	m.SetMode("db", pb.MutualTLS_MUTUAL_TLS_STRICT)
	b.publish()
	check("joining while strict", 21001, 21001)
	m.SetMode("db", pb.MutualTLS_MUTUAL_TLS_PERMISSIVE)
	m.r.Deregister(t, "db", 1)
	b.publish()
	register(21001)
	check("registered again", 21001, 21001)

	register(21002)
	check("moving", 21001, 21001, 21002)
	b.pub.endJoinDelay()
	check("callers have moved", 21002, 21001, 21002)
	b.pub.endJoinDelay()
	check("moved", 21002, 21002)
	register(0)
	check("leaving", 1, 21002)
	b.pub.endJoinDelay()
	check("left", 1)
}

// The guards of a service are derived once for its instances, and not again for an unrelated gateway.
func TestSidecar_GuardsAreShared(t *testing.T) {
	m, b := sidecarBench(t)
	m.r.Register(t, "db", 1, withSidecarPort(21001))
	m.r.Register(t, "db", 2, withSidecarPort(21002))
	b.publish()
	b.connectSidecar(nil, "db", resources.MetadataInstance, "1")
	s := b.pub.tenants["default"].kinds[envoyClients].sidecars.services[registry.ServiceOf("", "", "db")]
	if s.guards != nil {
		t.Error("the guards of a single instance are kept")
	}
	b.connectSidecar(nil, "db", resources.MetadataInstance, "2")
	guards := s.guards
	m.r.Register(t, "db", 2, withSidecarPort(21003))
	m.r.Serve(t, 80)
	b.publish()
	if guards == nil || s.guards != guards {
		t.Error("the guards were derived again")
	}
}

// A service with one sidecar does not keep its policy, so each build has to read it again.
func TestSidecar_RebuildKeepsProtection(t *testing.T) {
	m, b := sidecarBench(t)
	m.r.Register(t, "db", 1, withSidecarPort(21001))
	m.SetMode("db", pb.MutualTLS_MUTUAL_TLS_STRICT)
	m.Intend("web-db", "web", "db", pb.IntentionAction_INTENTION_ACTION_DENY)
	b.publish()
	d := b.connectSidecar(nil, "db", resources.MetadataInstance, "1")
	d.settle()
	m.r.Register(t, "db", 1, withSidecarPort(21001), testxds.Draining)
	b.publish()
	d.nothing()
	b.connectSidecar(nil, "db", resources.MetadataInstance, "1")
	d.nothing()
}

// endJoinDelay publishes what the end of the next join delay changes.
func (p *publisher) endJoinDelay() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.tenants {
		if end := t.mesh.Ends(); !end.IsZero() {
			p.step(t.mesh.Advance(p.view, end))
		}
	}
}
