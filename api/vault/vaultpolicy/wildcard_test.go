package vaultpolicy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

func holderOf(set *access.RuleSet) *access.Principal {
	return &access.Principal{Rights: access.NewRights([]access.Source{{Tenant: "t", Namespaces: []string{"n"}, Rules: set}})}
}

func use(name string) access.Request {
	return access.Request{Verb: access.VerbUse, Kind: access.KindVaultPath, Tenant: "t", Namespace: "n", Name: name}
}

func ruleFor(path string, capabilities ...string) Rule {
	path, prefix := strings.CutSuffix(path, "*")
	return Rule{path, prefix, capabilities}
}

func TestWildcards_Priority(t *testing.T) {
	for _, tt := range []struct{ path, winner, loser string }{
		{"a/b/c", "a/b/c", "a/+/c"},
		{"a/b/c", "a/b*", "a/+/c"},
		{"a/b/c", "a/b/+", "a/+/c"},
		{"a/b/c", "a/+/c", "a/*"},
		{"a/b/c", "a/*", "a/+/*"},
		{"a/b/c", "a/+/+", "a/+/c*"},
		{"a/b/c", "a/+/c", "a/+/+"},
		{"a/b/cd", "a/+/cd*", "a/+/c*"},
		{"a/b/c/d", "a/+/c/+", "a/+/+/d"},
		{"a/+b", "a/+b", "a/*"},
	} {
		for _, wins := range []bool{true, false} {
			rules := []Rule{ruleFor(tt.winner, "read"), ruleFor(tt.loser, Deny)}
			if !wins {
				rules = []Rule{ruleFor(tt.loser, "read"), ruleFor(tt.winner, Deny)}
			}
			if got := holderOf(Compile(rules, nil)).Allows(use("read:" + tt.path)); got != wins {
				t.Errorf("%v on %s: got %t", rules, tt.path, got)
			}
		}
	}
}

func TestWildcards_Scope(t *testing.T) {
	const name = "{{identity.entity.aliases.m.name}}"
	rules := []Rule{ruleFor("a/+/"+name, "read")}
	for value, want := range map[string]bool{"c": true, "+": false, "*": false, "c*": false} {
		if got := holderOf(Compile(rules, &Login{Accessor: "m", Name: value})).Allows(use("read:a/b/c")); got != want {
			t.Errorf("with the name %q: got %t", value, got)
		}
	}
	p := holderOf(Compile([]Rule{ruleFor("+/*", Capabilities...)}, nil))
	elsewhere, native, prefix := use("read:a/b"), use("read:a/b"), use("read:a/b")
	elsewhere.Namespace, native.Kind, native.Verb, prefix.Match = "other", access.KindSecret, access.VerbReveal, access.MatchPrefix
	if p.Allows(elsewhere) || p.Allows(native) || p.Allows(prefix) || !p.Allows(use("").ForAnyName()) {
		t.Error("the rule applies to the wrong requests")
	}
}

// Lacks must agree with a decision about every path, and patterns with ranges.
func TestWildcards_Lacks(t *testing.T) {
	random := rand.New(rand.NewPCG(92, 1))
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	policy := func(segments ...string) (rules []Rule) {
		for range 1 + random.IntN(4) {
			var path string
			for range random.IntN(3) {
				path += pick(segments...) + "/"
			}
			capabilities := [][]string{{"read"}, {"list"}, {"read", "list", "sudo"}, {"read", "list", "sudo"}, {Deny}}[random.IntN(5)]
			rules = append(rules, ruleFor(path+pick("*", "*", "a*", "", pick(segments...)), capabilities...))
		}
		return rules
	}
	var names []string
	for paths := []string{""}; strings.Count(paths[0], "/") < 4; paths = paths[1:] {
		for _, segment := range []string{"a", "ab", "az", "z"} {
			path := paths[0] + segment
			paths, names = append(paths, path+"/"), append(names, "read:"+path, "sudo:"+path, "list:"+path+"/", "sudo:"+path+"/")
		}
	}
	results := map[bool]int{}
	for i := range 600 {
		held, granted := policy("a", "ab", "+"), policy("a", "ab", "+")
		holder, set := holderOf(Compile(held, nil)), Bound(granted)
		switch i % 4 {
		case 0:
			parent := holderOf(Compile(policy("a", "+", "+"), nil))
			holder.Limit = access.LimitTo(*parent)
		case 1:
			rule := &pb.RoleRule{Verbs: []string{"use"}, Kinds: []string{"vault-path"}, Names: []string{"read:a*", "l*", "sudo:" + pick("a/*", "*")}}
			holder = holderOf(access.CompileRules([]*pb.RoleRule{rule}, ""))
		}
		grantee := holderOf(set)
		want := slices.ContainsFunc(names, func(name string) bool {
			if rules := set.PathRules(); rules != nil && rules.Allows(name) != grantee.Allows(use(name)) {
				t.Fatalf("%v: the patterns and the ranges differ on %s", granted, name)
			}
			return grantee.Allows(use(name)) && !holder.Allows(use(name))
		})
		missing, got := holder.Lacks(set, "t", "n")
		results[got]++
		wildcards := slices.ContainsFunc(granted, func(r Rule) bool { return hasSegmentWildcard(r.plain()) })
		if want && !got || got && wildcards && (!want || holder.Allows(missing) || !grantee.Allows(missing)) {
			t.Fatalf("%d: %v grants %v: got %t (%s), want %t", i, held, granted, got, missing, want)
		}
	}
	if min(results[true], results[false]) < 50 {
		t.Errorf("the results are too one-sided: %v", results)
	}
}

func TestWildcards_LacksGivesUp(t *testing.T) {
	var rules []Rule
	for i := range 40 {
		rules = append(rules, ruleFor(fmt.Sprint(strings.Repeat("+/", i), "a/", strings.Repeat("+/", 40-i), "b"), "read"))
	}
	if _, lacks := holderOf(Compile(rules, nil)).Lacks(Bound(rules), "t", "n"); !lacks {
		t.Error("a comparison beyond the limit has succeeded")
	}
	if _, lacks := holderOf(Compile(Root, nil)).Lacks(Bound(rules), "t", "n"); lacks {
		t.Error("root lacks a permission")
	}
}
