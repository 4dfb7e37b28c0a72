package sidecar

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/workload"
	"supercluster/test/testutil/memregion"
)

const allow, deny, audit = intention.Allow, intention.Deny, intention.Audit

// guardWorld is region dc1 with the peers dc2 (formerly west), in which the tenant `default` is called
// `ours` and `acme` is called `shop`, and two regions named twin. Its writes bypass validation.
type guardWorld struct {
	t      *testing.T
	region *memregion.Region
	trust  *workload.Trust
}

func newGuardWorld(t *testing.T) *guardWorld {
	w := &guardWorld{t: t, region: memregion.New(t), trust: &workload.Trust{Domains: []workload.Domain{{Name: "d1", Local: true}}}}
	for n, tenant := range []string{"default", "acme"} {
		w.put(record.Key{Kind: record.KindTenant, Name: tenant}, n+1, nil)
		w.put(record.Key{Kind: record.KindNamespace, Tenant: uint32(n + 1), Name: "default"}, 1, nil)
	}
	for n, r := range []*pb.Region{{Name: "dc2", Aliases: []string{"west"}}, {Name: "twin"}, {Name: "twin"}} {
		id, tenants := [16]byte{byte(n + 2)}, map[string]string{"default": "default"}
		if n == 0 {
			tenants = map[string]string{"default": "ours", "acme": "shop"}
		}
		w.put(registry.RegionRecordKey(id), n+2, w.encode(r))
		w.trust.Domains = append(w.trust.Domains, workload.Domain{Name: fmt.Sprint("d", n+2), RegionID: hex.EncodeToString(id[:]), Tenants: tenants})
	}
	return w
}

func (w *guardWorld) encode(m proto.Message) []byte {
	value, err := proto.Marshal(m)
	if err != nil {
		w.t.Fatal(err)
	}
	return value
}

func (w *guardWorld) put(k record.Key, id int, value []byte, origin ...record.Origin) {
	r := record.Record{Key: k, Value: value, Attributes: record.Attributes{Flags: uint64(id)}}
	if len(origin) > 0 {
		r.Origin = origin[0]
	}
	w.region.Inject(record.Event{Type: record.EventPut, Record: r})
}

func guardKey(tenant uint32, kind record.Kind, name string) record.Key {
	return record.Key{Shard: record.ShardData, Tenant: tenant, Namespace: 1, Kind: kind, Scope: record.ScopePlaced, Name: name}
}

func (w *guardWorld) intend(name, source string, action pb.IntentionAction, rules ...*pb.HTTPRule) *guardWorld {
	w.put(guardKey(1, record.KindIntention, name), 0, w.encode(&pb.Intention{Source: source, Destination: "db", Action: action, Http: rules}))
	return w
}

func (w *guardWorld) mesh(name string, mode pb.MutualTLS, action pb.IntentionAction) *guardWorld {
	w.put(guardKey(1, record.KindMesh, name), 0, w.encode(&pb.MeshPolicy{Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}, Mtls: mode, DefaultAction: action}))
	return w
}

func (w *guardWorld) policy() intention.Policy {
	return intention.For(w.region.View(), w.trust, registry.ServiceOf("", "", "db"))
}

// spiffe converts DOMAIN/TENANT/NAMESPACE/NAME to an ID. The empty text stays empty.
func spiffe(text string) string {
	p := strings.Split(text, "/")
	if len(p) != 4 {
		return ""
	}
	name, gateway := strings.CutPrefix(p[3], workload.GatewayPrefix)
	return workload.Name{Tenant: p[1], Namespace: p[2], Name: name, Gateway: gateway}.ID(p[0])
}

func (w *guardWorld) expect(allowed bool, callers ...string) *guardWorld {
	w.t.Helper()
	for _, c := range callers {
		if d := w.policy().Decide(spiffe(c), intention.Request{intention.Path: "/", intention.Method: "GET"}); d.Allowed != allowed {
			w.t.Errorf("%q: got %+v, want allowed = %v", c, d, allowed)
		}
	}
	return w
}

func TestGuard_MostSpecificSourceWins(t *testing.T) {
	const web = "d2/ours/default/web"
	w := newGuardWorld(t).expect(true, web, "")
	for n, source := range []string{"*", "*@dc2", "default/*", "default/*@west", "web", "web@02000000000000000000000000000000"} {
		w.intend(fmt.Sprint("i", n), source, []pb.IntentionAction{deny, allow}[n%2]).expect(n%2 == 1, web).expect(false, "")
	}
	w.intend("tie", "default/web@dc2", deny).expect(false, web)
}

func TestGuard_AmbiguousRegionFailsClosed(t *testing.T) {
	twins := []string{"d3/default/default/web", "d4/default/default/web"}
	newGuardWorld(t).intend("a", "web@twin", deny).expect(false, twins...).expect(true, "d1/default/default/web")
	newGuardWorld(t).intend("a", "web@twin", allow).intend("b", "*", deny).expect(false, twins...)
}

func TestGuard_TenantsAreIsolated(t *testing.T) {
	w := newGuardWorld(t).intend("all", "*", allow).expect(false, "d1/acme/default/web", "d2/default/default/web", "d1/acme/default/gateway:edge")
	w.put(guardKey(2, record.KindGateway, "edge"), 0, w.encode(&pb.Gateway{Serves: []*pb.ServedHosts{{Tenant: "default", Hosts: []string{"a.example"}}}}))
	w.expect(true, "d1/acme/default/gateway:edge").expect(false, "d1/acme/default/edge", "d2/shop/default/gateway:edge")
	w.intend("a", "acme/default/web", allow).expect(true, "d1/acme/default/web", "d2/shop/default/web").expect(false, "d3/acme/default/web")
	w.intend("b", "other/default/web@dc2", allow).expect(true, "d2/other/default/web").expect(false, "d1/other/default/web")

	// An intention from dc2 uses the names of dc2.
	for source, local := range map[string]bool{"shop/default/web": true, "acme/default/web": false} {
		w = newGuardWorld(t)
		w.put(guardKey(1, record.KindIntention, "a"), 0, w.encode(&pb.Intention{Source: source, Destination: "db", Action: allow}), record.Origin{Home: [16]byte{2}})
		w.expect(local, "d1/acme/default/web").expect(true, "d2/"+source)
	}
}

func TestGuard_UnreadableIntentionsFailClosed(t *testing.T) {
	const web, api = "d1/default/default/web", "d1/default/default/api"
	newGuardWorld(t).intend("a", "web", 9).expect(false, web).expect(true, api)
	newGuardWorld(t).intend("a", "label=x", deny).intend("b", "web@dc1", allow).expect(false, web, api)
	newField := []byte{0xf8, 0x07, 1}
	for action, fallback := range map[pb.IntentionAction]pb.IntentionAction{allow: deny, deny: allow} {
		w := newGuardWorld(t).mesh("m", 0, fallback)
		w.put(guardKey(1, record.KindIntention, "a"), 0, append(w.encode(&pb.Intention{Source: "web", Destination: "db", Action: action}), newField...))
		w.expect(false, web)
	}
	w := newGuardWorld(t)
	w.put(guardKey(1, record.KindIntention, "a"), 0, []byte{0xff})
	w.expect(false, web, "")
}

// Consul treated such a deny as an allow (CVE-2021-36213).
func TestGuard_HTTPRulesFailClosedOnTCP(t *testing.T) {
	for _, w := range []*guardWorld{
		newGuardWorld(t).intend("a", "web", deny, &pb.HTTPRule{Prefix: "/admin"}),
		newGuardWorld(t).intend("a", "web", allow, &pb.HTTPRule{Prefix: "/"}).mesh("m", 0, deny),
	} {
		if w.expect(true, "d1/default/default/web").policy().ForConnections().Decide(spiffe("d1/default/default/web"), nil).Allowed {
			t.Errorf("%v allows a connection", w.policy().Rules[0].Intention)
		}
	}
}

func TestGuard_StricterMeshPolicyWins(t *testing.T) {
	for _, names := range [][2]string{{"a", "b"}, {"b", "a"}} {
		p := newGuardWorld(t).mesh(names[0], pb.MutualTLS_MUTUAL_TLS_STRICT, allow).mesh(names[1], pb.MutualTLS_MUTUAL_TLS_PERMISSIVE, deny).policy()
		if !p.Strict || p.DefaultAction != deny {
			t.Errorf("got %+v", p.MeshSettings)
		}
	}
}

// rbacCall evaluates RBAC policies as Envoy documents them.
type rbacCall struct {
	names   []string
	request intention.Request
}

func (c rbacCall) first(r *rbacv3.RBAC) string {
	for _, name := range slices.Sorted(maps.Keys(r.GetPolicies())) {
		if slices.ContainsFunc(r.GetPolicies()[name].GetPrincipals(), c.is) {
			return name
		}
	}
	return ""
}

func (c rbacCall) is(p *rbacv3.Principal) bool {
	matches := func(m *matcherv3.StringMatcher, s string) bool {
		switch {
		case m.GetSafeRegex() != nil:
			return regexp.MustCompile("^(?:" + m.GetSafeRegex().GetRegex() + ")$").MatchString(s)
		case m.GetPrefix() != "":
			return strings.HasPrefix(s, m.GetPrefix())
		}
		return m == nil || s == m.GetExact() || m.GetIgnoreCase() && strings.EqualFold(s, m.GetExact())
	}
	switch {
	case p.GetAndIds() != nil:
		return !slices.ContainsFunc(p.GetAndIds().GetIds(), func(q *rbacv3.Principal) bool { return !c.is(q) })
	case p.GetOrIds() != nil:
		return slices.ContainsFunc(p.GetOrIds().GetIds(), c.is)
	case p.GetNotId() != nil:
		return !c.is(p.GetNotId())
	case p.GetAuthenticated() != nil:
		return slices.ContainsFunc(c.names, func(name string) bool { return name != "" && matches(p.GetAuthenticated().GetPrincipalName(), name) })
	case p.GetUrlPath() != nil:
		return matches(p.GetUrlPath().GetPath(), c.request[intention.Path])
	case p.GetHeader() != nil:
		value, ok := c.request[p.GetHeader().GetName()]
		return ok && matches(p.GetHeader().GetStringMatch(), value) != p.GetHeader().GetInvertMatch()
	}
	return p.GetAny()
}

func TestGuard_RBACDecidesLikeThePolicy(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 42))
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	rules := []*pb.HTTPRule{{Methods: []string{"POST"}}, {Headers: map[string]string{"x-k": "a"}}, {Path: "/a"}}
	for round := range 150 {
		w := newGuardWorld(t).mesh("m", pb.MutualTLS(random.IntN(3)), pb.IntentionAction(random.IntN(4)))
		for n := range random.IntN(9) {
			at := random.IntN(2 * len(rules))
			w.intend(fmt.Sprint("i", n), pick("*", "web", "default/*", "prod/*", "prod/web", "acme/prod/*", "acme/prod/web")+pick("", "", "@dc1", "@dc2", "@twin"),
				pb.IntentionAction(1+random.IntN(3)), rules[min(at, len(rules)):min(at+1, len(rules))]...)
		}
		p := w.policy()
		enforced, shadow := denied(p, p.Effective()), audited(p, p.Effective())
		if err := enforced.ValidateAll(); err != nil {
			t.Fatal(err)
		}
		for range 30 {
			id := spiffe(pick("d1/default", "d1/default", "d1/acme", "d2/ours", "d2/shop", "d2/default", "d3/default", "") + pick("/default", "/prod") + pick("/web", "/api"))
			c := rbacCall{[]string{id}, intention.Request{intention.Method: pick("GET", "POST"), intention.Path: pick("/a", "//a", "/b"), "x-k": pick("a", "b")}}
			d, audits := p.Decide(id, c.request), ""
			if d.AuditedBy != nil {
				audits = d.AuditedBy.Intention.GetName()
			} else if d.Audited {
				audits = byDefault
			}
			if d.Allowed != (c.first(enforced) == "") || d.Allowed && audits != c.first(shadow) {
				t.Fatalf("round %d: %+v is decided as %+v, but denied by %q and audited by %q; policy %+v", round, c, d, c.first(enforced), c.first(shadow), p)
			}
		}
	}
}

func TestGuard_PeerCannotAddALocalName(t *testing.T) {
	p := newGuardWorld(t).intend("a", "web@dc1", allow).intend("b", "*", deny).policy()
	for _, peer := range []string{"d2/ours/default/x", "d4/default/default/x"} {
		if got := (rbacCall{names: []string{spiffe(peer), spiffe("d1/default/default/web")}}).first(denied(p, p.Effective())); got != ofSeveralDomains {
			t.Errorf("%s: denied by %q", peer, got)
		}
	}
}

func TestGuard_SizeIsLinear(t *testing.T) {
	size := func(n int) int {
		w := newGuardWorld(t).mesh("m", 0, deny)
		for i := range n {
			w.intend(fmt.Sprint("a", i), fmt.Sprint("a", i), allow).intend(fmt.Sprint("d", i), fmt.Sprint("a", i, "@dc1"), deny)
			w.intend(fmt.Sprint("p", i), "*", deny, &pb.HTTPRule{Path: fmt.Sprint("/", i)})
		}
		p := w.intend("get", "*", allow, &pb.HTTPRule{Methods: []string{"GET"}}).policy()
		return proto.Size(denied(p, p.Effective()))
	}
	if small, large := size(30), size(120); large > 5*small {
		t.Errorf("90 intentions take %d bytes, and 360 take %d", small, large)
	}
	w := newGuardWorld(t)
	for i := range registry.MaxIntentions {
		w.intend(fmt.Sprint("a", i), "web", allow)
	}
	for name, fits := range map[string]bool{"a7": true, "more": false} {
		m := &pb.Intention{Name: name, Source: "web", Destination: "db", Action: deny}
		resource := registry.ResourceOf(record.KindIntention, m)
		if _, _, err := registry.PutResourceOp(w.region.View(), resource, registry.Condition{}, registry.Write{}); (err == nil) != fits {
			t.Errorf("writing %s at the limit: %v", name, err)
		}
	}
}

// Envoy drains the connections of a filter chain that changes.
func TestGuard_UnrelatedChangesKeepTCPFilters(t *testing.T) {
	w := newGuardWorld(t).intend("a", "api", deny)
	filters := func() (all []byte) {
		built, err := newConnectionGuard(w.policy()).filters(&tcpv3.TcpProxy{}, netip.MustParseAddrPort("127.0.0.1:1"), false)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range built {
			all = append(all, f.GetTypedConfig().GetValue()...)
		}
		return all
	}
	before := filters()
	if w.intend("b", "web", allow).intend("c", "web@mars", deny).mesh("m", pb.MutualTLS_MUTUAL_TLS_STRICT, allow); !bytes.Equal(before, filters()) {
		t.Error("changes without an effect changed the filters")
	}
	if w.intend("b", "web", deny); bytes.Equal(before, filters()) {
		t.Error("a deny did not change the filters")
	}
}

func TestGuard_NarrowsExactlyIfACallerLosesAccess(t *testing.T) {
	random, w := rand.New(rand.NewPCG(7, 42)), newGuardWorld(t)
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	callers := []string{""}
	for _, tenant := range []string{"d1/default", "d1/acme", "d2/ours", "d2/shop", "d3/default"} {
		for _, name := range []string{"/default/web", "/default/api", "/prod/web", "/prod/api", "/other/api"} {
			callers = append(callers, spiffe(tenant+name))
		}
	}
	for round := range 1000 {
		before, action := w.policy(), pb.IntentionAction(1+random.IntN(3))
		if round%7 == 0 {
			w.mesh("m", 0, action)
		} else {
			w.intend(pick("a", "b", "c", "d"), pick("*", "web", "default/*", "prod/*", "prod/web", "acme/prod/*")+pick("", "", "@dc1", "@dc2"), action)
		}
		now := w.policy()
		want := slices.ContainsFunc(callers, func(id string) bool { return before.Decide(id, nil).Allowed && !now.Decide(id, nil).Allowed })
		if now.Narrows(before) != want {
			t.Fatalf("want %v for the change from %+v to %+v", want, before, now)
		}
	}
}
