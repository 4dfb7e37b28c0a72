package access

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"supercluster/region/record"
)

// keysUpTo returns all keys over an alphabet that have at most some length.
func keysUpTo(length int, alphabet ...string) []string {
	keys := []string{""}
	for i := 0; len(keys[i]) < length; i++ {
		for _, c := range alphabet {
			keys = append(keys, keys[i]+c)
		}
	}
	return keys
}

// randomKeyRights returns sources with names, prefixes and ranges, and a plain test of what they allow.
func randomKeyRights(g generator, bounds []string) (sources []Source, allows func(key string) bool) {
	var tests []func(string) bool
	for range 1 + g.IntN(6) {
		source, from, to := Source{Tenant: pick(g, "shop", "shop", AllTenants, "bank")}, pick(g, bounds[1:]...), pick(g, bounds...)
		var test func(string) bool
		switch g.IntN(3) {
		case 0:
			source, test = custom(source.Tenant, rule(pick(g, "list", "*"), pick(g, "kv", "*"), from)), func(key string) bool { return key == from }
		case 1:
			source, test = custom(source.Tenant, rule("list", "kv", from+"*")), func(key string) bool { return strings.HasPrefix(key, from) }
		default:
			source.Rules = CompileRanges(nil, []KeyRange{{[]Verb{VerbList}, from, to}, {[]Verb{VerbPut}, "", ""}})
			test = func(key string) bool { return key >= from && (to == "" || key < to) }
		}
		if sources = append(sources, source); source.Tenant != "bank" {
			tests = append(tests, test)
		}
	}
	return sources, func(key string) bool {
		return slices.ContainsFunc(tests, func(test func(string) bool) bool { return test(key) })
	}
}

func TestMatchRange_Property(t *testing.T) {
	// Every gap between permissions starts at a bound, just after one, or at the end of a prefix.
	bounds, keys := keysUpTo(2, "\x00", "a", "b", "\xff"), keysUpTo(3, "\x00", "\x01", "a", "b", "c", "\xff")
	outcomes := map[bool]int{}
	for seed := range uint64(400) {
		g := generator{rand.New(rand.NewPCG(seed, 0))}
		sources, allows := randomKeyRights(g, bounds)
		p := holder(sources...)
		covered := func(from, to string) bool {
			return allows(from) && !slices.ContainsFunc(keys, func(key string) bool { return key >= from && (to == "" || key < to) && !allows(key) })
		}
		for range 20 {
			r := Request{VerbList, KindKV, "shop", "prod", pick(g, bounds...), MatchRange, pick(g, bounds...)}
			want := covered(r.Name, r.End)
			if outcomes[want]++; p.Allows(r) != want {
				t.Fatalf("seed %d: %s: want %v", seed, r, want)
			}
			if r.Match = MatchName; p.Allows(r) != allows(r.Name) {
				t.Fatalf("seed %d: %s: want %v", seed, r, allows(r.Name))
			}
			if r.Match = MatchPrefix; p.Allows(r) && !covered(r.Name, record.PrefixEnd(r.Name)) {
				t.Fatalf("seed %d: %s is allowed", seed, r)
			}
		}
	}
	if min(outcomes[true], outcomes[false]) < 500 {
		t.Errorf("the outcomes are one-sided: %v", outcomes)
	}
}

func TestKeysAndLeases_OfExistingRoles(t *testing.T) {
	for name, tt := range map[string]struct {
		p                  Principal
		read, write, users bool
	}{
		"proxies":        {Principal{Role: RoleProxy}, false, false, false},
		"authenticators": {Principal{Role: RoleAuthenticator}, false, false, false},
		"readers":        {Principal{Role: RoleReader}, true, false, false},
		"operators":      {Principal{Role: RoleOperator}, true, true, true},
		"publisher":      {holder(bound("shop", "publisher")), false, false, false},
		"reader":         {holder(bound("shop", "reader")), true, false, false},
		"editor":         {holder(bound("shop", "editor")), true, true, false},
		"operator":       {holder(bound("shop", "operator")), true, true, false},
		"admin":          {holder(bound("shop", "admin", "prod")), true, true, true},
		"wildcard":       {holder(custom("shop", rule("*", "*"))), true, true, true},
		"config":         {holder(custom("shop", rule("*", "config"))), false, false, false},
	} {
		may := func(verb Verb, kind Thing) bool {
			return tt.p.Allows(Request{verb, kind, "shop", "prod", "", MatchRange, ""})
		}
		got := []bool{may(VerbList, KindKV), may(VerbList, KindLease), may(VerbPut, KindKV), may(VerbCreate, KindLease), may(VerbList, KindEtcdUser)}
		if want := []bool{tt.read, tt.read, tt.write, tt.write, tt.users}; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestRetains(t *testing.T) {
	upTo := func(to string) *Principal {
		p := holder(Source{Tenant: "shop", Namespaces: []string{"prod"}, Rules: CompileRanges(nil, []KeyRange{{[]Verb{VerbWatch}, "a", to}})})
		return &p
	}
	reader, elsewhere := holder(bound("shop", "reader")), holder(bound("shop", "reader", "test"))
	if !upTo("d").Retains(upTo("c")) || !reader.Retains(upTo("c")) {
		t.Error("wider permissions do not retain narrower ones")
	}
	if upTo("b").Retains(upTo("c")) || elsewhere.Retains(upTo("c")) || elsewhere.Retains(&reader) || reader.Retains(&Principal{Role: RoleReader}) {
		t.Error("narrower permissions retain wider ones")
	}
}

func TestMatchRange_DenialNamesPrefixes(t *testing.T) {
	p := holder(custom("shop", rule("list", "kv", "other/*")))
	for _, bounds := range [][2]string{{"", ""}, {"jobs/", "jobs0"}, {"a", "c"}} {
		d := Decide(p, Request{VerbList, KindKV, "shop", "prod", bounds[0], MatchRange, bounds[1]})
		if d.Allow || !strings.HasSuffix(d.Reason, `; allowed prefixes: "other/"`) {
			t.Errorf("%q: %+v", bounds, d)
		}
	}
}
