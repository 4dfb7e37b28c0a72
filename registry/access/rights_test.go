package access

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

func rule(verbs, kinds string, names ...string) *pb.RoleRule {
	return &pb.RoleRule{Verbs: strings.Fields(verbs), Kinds: strings.Fields(kinds), Names: names}
}

func holder(sources ...Source) Principal {
	return Principal{Name: "caller", Identity: &pb.Identity{}, Rights: NewRights(sources)}
}

func bound(tenant, role string, namespaces ...string) Source {
	return Source{Tenant: tenant, Namespaces: namespaces, Binding: role + "s", Role: role, Rules: BuiltInRules(role)}
}

func custom(tenant string, rules ...*pb.RoleRule) Source {
	return Source{Tenant: tenant, Binding: "ci", Role: "custom", Rules: CompileRules(rules, "dc1")}
}

func TestRights_Scopes(t *testing.T) {
	admin, prod, region := holder(bound("shop", "admin")), holder(bound("shop", "admin", "prod")), holder(bound(AllTenants, "admin"))
	for _, tt := range []struct {
		r                   Request
		admin, prod, region bool
	}{
		{Request{VerbPut, KindConfig, "shop", "prod", "a", MatchByVerb, ""}, true, true, true},
		{Request{VerbPut, KindConfig, "shop", "test", "a", MatchByVerb, ""}, true, false, true},
		{Request{VerbPut, KindConfig, "bank", "prod", "a", MatchByVerb, ""}, false, false, true},
		{Request{VerbPut, record.KindBinding, "shop", "", "a", MatchByVerb, ""}, true, false, true},
		{Request{VerbPut, record.KindBinding, AllTenants, "", "a", MatchByVerb, ""}, false, false, true},
		{Request{VerbList, KindProxy, "", "", "", MatchByVerb, ""}, false, false, true},
		{Request{VerbList, KindProxy, "", "", "", MatchAny, ""}, true, true, true},
		{Request{VerbList, nil, "bank", "", "", MatchAny, ""}, false, false, true},
		{Request{VerbList, nil, "shop", "test", "", MatchAny, ""}, true, false, true},
		{Request{VerbList, nil, "shop", "prod", "", MatchByVerb, ""}, false, false, false},
		{Request{VerbAdmin, KindCluster, "", "", "", MatchAny, ""}, false, false, true},
		{Request{VerbAdmin, KindCluster, "shop", "prod", "", MatchByVerb, ""}, false, false, true},
		{Request{VerbGet, KindTenant, "shop", "", "shop", MatchByVerb, ""}, true, false, true},
		{Request{VerbAdmin, KindTenant, "shop", "", "shop", MatchByVerb, ""}, false, false, true},
		{Request{VerbDelete, KindTenant, "shop", "", "shop", MatchByVerb, ""}, false, false, true},
		{Request{VerbPut, KindPlacement, "shop", "prod", "/", MatchByVerb, ""}, false, false, true},
		{Request{VerbPut, record.KindBackupSchedule, "shop", "prod", "a", MatchByVerb, ""}, false, false, true},
		{Request{VerbGet, KindSelf, "", "", "", MatchByVerb, ""}, true, true, true},
	} {
		got := []bool{Decide(admin, tt.r).Allow, Decide(prod, tt.r).Allow, Decide(region, tt.r).Allow}
		if want := []bool{tt.admin, tt.prod, tt.region}; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", tt.r, got, want)
		}
	}
}

func TestRights_Reasons(t *testing.T) {
	p := holder(custom("shop", rule("list put", "config", "web", "web/*", "api/*")))
	for r, want := range map[Request]string{
		{VerbPut, KindConfig, "shop", "prod", "web/limits", MatchByVerb, ""}: `binding "ci" of tenant "shop", role "custom"`,
		{VerbPut, KindConfig, "shop", "prod", "web2", MatchByVerb, ""}:       `missing permission: put config "web2" in tenant "shop", namespace "prod"`,
		{VerbList, KindConfig, "shop", "prod", "web", MatchByVerb, ""}: `missing permission: list config "web*" in tenant "shop", namespace "prod"; ` +
			`allowed prefixes: "api/", "web/"`,
		{VerbList, KindConfig, "bank", "prod", "", MatchByVerb, ""}: `missing permission: list config in tenant "bank", namespace "prod"`,
		{VerbGet, KindCluster, "", "", "", MatchAny, ""}:            `missing permission: get cluster in the whole region`,
	} {
		if got := Decide(p, r).Reason; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestBuiltInRoles(t *testing.T) {
	requests := map[string]Request{
		"read":      {Verb: VerbGet, Kind: KindConfig},
		"write":     {Verb: VerbPut, Kind: KindRoute},
		"lookup":    {Verb: VerbDiscover, Kind: KindService},
		"xds":       {Verb: VerbDiscover, Kind: KindXDS},
		"heartbeat": {Verb: VerbHeartbeat, Kind: KindInstance},
		"namespace": {Verb: VerbCreate, Kind: KindNamespace},
		"consumers": {Verb: VerbDiscover, Kind: KindConsumer},
		"tokens":    {Verb: VerbList, Kind: record.KindToken},
		"audit":     {Verb: VerbList, Kind: KindAudit},
	}
	want := map[string]string{
		"admin": "audit consumers heartbeat lookup namespace read tokens write xds", "operator": "consumers heartbeat lookup namespace read write xds",
		"editor": "consumers heartbeat lookup read write", "reader": "lookup read", "proxy": "lookup xds", "authenticator": "consumers", "publisher": "heartbeat",
	}
	for _, role := range BuiltInRoles() {
		var allowed []string
		for name, r := range requests {
			r.Tenant, r.Namespace, r.Name = "shop", "prod", "web/1"
			if Decide(holder(bound("shop", role.GetName())), r).Allow {
				allowed = append(allowed, name)
			}
		}
		if slices.Sort(allowed); strings.Join(allowed, " ") != want[role.GetName()] {
			t.Errorf("role %s allows %v, want %s", role.GetName(), allowed, want[role.GetName()])
		}
	}
}

// scan is the specification of Decide: it tries every rule of every binding.
func scan(sources []Source, rules [][]*pb.RoleRule, r Request) bool {
	has := func(list []string, value string) bool {
		return slices.Contains(list, value) || slices.Contains(list, Wildcard)
	}
	covers := func(pattern string) bool {
		prefix, isPrefix := strings.CutSuffix(pattern, Wildcard)
		return isPrefix && strings.HasPrefix(r.Name, prefix) || !r.isPrefix() && pattern == r.Name
	}
	for i, s := range sources {
		if s.Tenant != AllTenants && (s.Tenant != r.Tenant || len(s.Namespaces) > 0 && !slices.Contains(s.Namespaces, r.Namespace)) {
			continue
		}
		for _, rule := range rules[i] {
			if has(rule.GetVerbs(), string(r.Verb)) && has(rule.GetKinds(), r.Kind.Name()) && !slices.Equal(rule.GetRegions(), []string{"dc2"}) &&
				(len(rule.GetNames()) == 0 || slices.ContainsFunc(rule.GetNames(), covers)) {
				return true
			}
		}
	}
	return false
}

type generator struct{ *rand.Rand }

func pick[T any](g generator, values ...T) T { return values[g.IntN(len(values))] }

func (g generator) name() (name string) {
	for range g.IntN(5) {
		name += pick(g, "a", "b", "/")
	}
	return name
}

func (g generator) rules(n int) (rules []*pb.RoleRule) {
	for range n {
		r := rule(pick(g, "get", "list", "put delete", "watch", "*"), pick(g, "config", "route", "config instance", "*"))
		for range pick(g, 0, 1, 1, 1, 2, 2, 2, 3, 3, 3) {
			r.Names = append(r.Names, pick(g, "a", "b")+g.name()+pick(g, "", "", Wildcard))
		}
		r.Regions = pick(g, nil, []string{"dc2"}, []string{"dc1", "dc2"})
		rules = append(rules, r)
	}
	return rules
}

func (g generator) request() Request {
	return Request{
		pick(g, VerbGet, VerbList, VerbPut, VerbDelete, VerbWatch), pick[Thing](g, KindConfig, KindRoute, KindInstance),
		pick(g, "shop", "bank", ""), pick(g, "prod", "test", ""), g.name(), pick(g, MatchByVerb, MatchName, MatchPrefix), "",
	}
}

func TestRights_Property(t *testing.T) {
	allowed, grants := 0, 0
	for seed := range uint64(300) {
		g := generator{rand.New(rand.NewPCG(seed, 1))}
		var sources []Source
		var rules [][]*pb.RoleRule
		for range 1 + g.IntN(4) {
			rules = append(rules, g.rules(pick(g, 1, 3, 60)))
			s := custom(pick(g, "shop", "shop", "bank", AllTenants), rules[len(rules)-1]...)
			if s.Tenant != AllTenants {
				s.Namespaces = pick(g, nil, []string{"prod"}, []string{"prod", "test"})
			}
			sources = append(sources, s)
		}
		p, delegated := holder(sources...), custom("shop", rule(pick(g, "get", "list", "*"), "config", pick(g, "a", "b", "")+pick(g, "a", Wildcard)))
		_, lacks := p.Lacks(delegated.Rules, "shop", "")
		for range 200 {
			r := g.request()
			got := Decide(p, r).Allow
			if got != scan(sources, rules, r) {
				t.Fatalf("seed %d: %+v is allowed: %v, but a scan of the rules disagrees", seed, r, got)
			}
			if got {
				if allowed++; !p.Allows(Request{Verb: r.Verb, Kind: r.Kind, Match: MatchAny}) || !p.Allows(Request{Verb: r.Verb, Tenant: r.Tenant, Match: MatchAny}) {
					t.Fatalf("seed %d: the pre-check rejects %+v", seed, r)
				}
			}
			if !lacks && Decide(holder(delegated), r).Allow {
				if grants++; !got {
					t.Fatalf("seed %d: a caller can grant %+v without having it", seed, r)
				}
			}
		}
	}
	if allowed < 5000 || grants < 100 {
		t.Errorf("the generator is too weak: %d allowed requests, %d delegated", allowed, grants)
	}
}

func TestRights_SizeIsBounded(t *testing.T) {
	var names, namespaces []string
	for i := range 1000 {
		names = append(names, fmt.Sprint("n", i))
	}
	namespaces = names[:64]
	large := custom("shop", rule("get", "config", names...))
	large.Namespaces = namespaces
	p := holder(bound("shop", "publisher", namespaces...), large)
	if size := p.Rights.Size(); size > maxCopied+1000 {
		t.Errorf("the size is %d", size)
	}
	for _, namespace := range namespaces {
		if !p.Allows(Request{VerbGet, KindConfig, "shop", namespace, "n999", MatchByVerb, ""}) {
			t.Errorf("the role is lost in namespace %s", namespace)
		}
	}
}

func thousandRules(bindings int) Principal {
	var sources []Source
	for b := range bindings {
		var rules []*pb.RoleRule
		for i := b; i < 1000; i += bindings {
			rules = append(rules, rule("get list put delete", "config route", fmt.Sprintf("team-%d", i), fmt.Sprintf("team-%d/*", i)))
		}
		sources = append(sources, custom("shop", rules...))
	}
	return holder(sources...)
}

func TestDecide_DoesNotAllocate(t *testing.T) {
	p, r := thousandRules(1), Request{VerbPut, KindConfig, "shop", "prod", "team-777/limits", MatchByVerb, ""}
	if n := testing.AllocsPerRun(10, func() { Decide(p, r) }); n != 0 || !p.Allows(r) {
		t.Errorf("%v allocations, allowed: %v", n, p.Allows(r))
	}
}

// BenchmarkDecide measures one decision among 1,000 rules, spread over 1 to 1,000 bindings.
func BenchmarkDecide(b *testing.B) {
	for _, bindings := range []int{1, 50, 1000} {
		p := thousandRules(bindings)
		for name, allow := range map[string]bool{"team-999/limits": true, "team-1000/limits": false} {
			b.Run(fmt.Sprintf("bindings=%d/allowed=%v", bindings, allow), func(b *testing.B) {
				for b.Loop() {
					if Decide(p, Request{VerbPut, KindConfig, "shop", "prod", name, MatchByVerb, ""}).Allow != allow {
						b.Fatal("wrong decision")
					}
				}
			})
		}
	}
}
