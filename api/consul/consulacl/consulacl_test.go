package consulacl

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"supercluster/region/record"
	"supercluster/registry/access"
)

func holder(t interface{ Fatal(...any) }, texts ...string) func(access.Verb, access.Thing, string) bool {
	var rules []Rule
	for _, text := range texts {
		p, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		rules = append(rules, p.Rules...)
	}
	p := access.Principal{Rights: access.NewRights([]access.Source{{Tenant: "t", Rules: Compile(rules)}})}
	return func(verb access.Verb, kind access.Thing, name string) bool {
		return p.Allows(access.Request{Verb: verb, Kind: kind, Tenant: "t", Namespace: "n", Name: name, Match: access.MatchName})
	}
}

func TestCompile_TheMostSpecificRuleApplies(t *testing.T) {
	words := map[Level]string{Read: "read", Write: "write", Deny: "deny"}
	rapid.Check(t, func(t *rapid.T) {
		var rules []Rule
		var texts []string
		for range rapid.IntRange(0, 10).Draw(t, "rules") {
			r := Rule{
				Resource: rapid.SampledFrom([]string{key, service, node}).Draw(t, "resource"), Name: rapid.StringMatching(`[ac]{0,3}`).Draw(t, "name"),
				Prefix: rapid.Bool().Draw(t, "prefix"), Level: rapid.SampledFrom([]Level{Read, Write, Deny}).Draw(t, "level"),
			}
			format := rapid.SampledFrom([]string{`%s%s %q { policy = %q }`, `{"%s%s": {%q: {"policy": %q}}}`}).Draw(t, "format")
			rules, texts = append(rules, r), append(texts, fmt.Sprintf(format, r.Resource, map[bool]string{true: "_prefix"}[r.Prefix], r.Name, words[r.Level]))
		}
		allows, name := holder(t, texts...), rapid.StringMatching(`[ac]{1,4}`).Draw(t, "asked")
		for resource, native := range map[string]string{key: name, service: name + "/id@host", node: nodeInstances + name} {
			best, want := -1, Unset
			for _, r := range rules {
				rank := map[bool]int{true: len(r.Name), false: 100}[r.Prefix]
				if r.Resource == resource && (r.Name == name || r.Prefix && strings.HasPrefix(name, r.Name)) && (rank > best || rank == best && r.Level > want) {
					best, want = rank, r.Level
				}
			}
			kind := targets[resource].kind
			if allows(access.VerbGet, kind, native) != (want == Read || want == Write) || allows(access.VerbPut, kind, native) != (want == Write) {
				t.Fatalf("the %s %s should have the level %d with %q", resource, name, want, texts)
			}
		}
	})
}

func TestCompile_Names(t *testing.T) {
	const all = `service_prefix "" { policy = "write" }` + "\n"
	for _, tt := range []struct {
		text string
		verb access.Verb
		kind access.Thing
		name string
		want bool
	}{
		{`service "Web_API" { policy = "write" }`, access.VerbPut, access.KindInstance, "web-api/1", true},
		{`service_prefix "web_" { policy = "write" }`, access.VerbPut, access.KindInstance, "web-api/1", true},
		{`service "web_api" { policy = "write" } service "web.api" { policy = "read" }`, access.VerbPut, access.KindInstance, "web-api/1", false},
		{all + `service "web_api" { policy = "deny" }`, access.VerbGet, access.KindInstance, "web-api/1", false},
		{`service_prefix "catalog-nodes" { policy = "write" }`, access.VerbGet, access.KindInstance, "catalog-nodes/a", false},
		{`node "Host.A" { policy = "write" }`, access.VerbPut, access.KindInstance, "catalog-nodes/host.a", true},
		{`agent_prefix "" { policy = "write" } operator = "write"`, access.VerbGet, access.KindConsulACL, NameACL, false},
		{`node "Host.A" { policy = "write" }`, access.VerbPut, access.KindConsulACL, NodeNames + "Host.A", true},
		{`node "Host.A" { policy = "write" }`, access.VerbPut, access.KindConsulACL, NodeNames + "host.a", false},
		{`agent_prefix "host" { policy = "read" }`, access.VerbGet, access.KindConsulACL, AgentNames + "HOST", false},
		{`session_prefix "é" { policy = "read" }`, access.VerbGet, access.KindLease, "été", true},
		{`query "Web" { policy = "read" }`, access.VerbGet, record.KindPreparedQuery, "web", false},
		{all, access.VerbList, record.KindIntention, "", true},
		{all, access.VerbPut, record.KindIntention, "a", false},
		{all + `service "a" { policy = "deny" }`, access.VerbList, record.KindIntention, "", false},
		{`service "a" { policy = "write", intentions = "write" }`, access.VerbPut, record.KindIntention, "a", false},
		{Everything("write") + `service "a" { policy = "write" }`, access.VerbPut, record.KindIntention, "a", false},
		{Everything("write"), access.VerbPut, record.KindIntention, "a", true},
		{Everything("write"), access.VerbPut, record.KindMesh, "other", false},
		{Everything("write"), access.VerbReveal, access.KindSecret, "a", false},
	} {
		if got := holder(t, tt.text)(tt.verb, tt.kind, tt.name); got != tt.want {
			t.Errorf("%s: %s %s %s is %t", tt.text, tt.verb, tt.kind.Name(), tt.name, got)
		}
	}
}

func TestParse_NamesTheLine(t *testing.T) {
	for text, want := range map[string]string{
		`key "a" { policy = "all" }`:                       `must be "read"`,
		`node "a" { policy = "list" }`:                     `must be "read"`,
		`key "a" {}`:                                       "has no policy",
		`key "a" { policy = "write", sentinel { a = 1 } }`: `"sentinel" is repeated or not supported`,
		`key = "a"`:                                        "expected a block",
		`key "a" { policy = read }`:                        "invalid HCL",
		`namespace "a" { key "b" { policy = "deny" } }`:    "namespace is not supported",
		`service_prefix "_a" { policy = "deny" }`:          "cannot be matched",
		`node_prefix "é" { policy = "deny" }`:              "cannot be matched",
	} {
		if _, err := Parse("acl = \"read\"\n" + text); err == nil || !strings.Contains(err.Error(), "line 2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
	p, err := Parse("coordinate \"\" { policy = \"write\" }\nservice \"a\" { policy = \"read\", intentions = \"write\" }")
	want := []string{`line 1: "coordinate" is not a resource`}
	if err != nil || !reflect.DeepEqual(p.Narrowed, want) {
		t.Errorf("got %+v, %v", p, err)
	}
}

func TestParse_AcceptsAttributesThatConsulIgnores(t *testing.T) {
	for _, text := range []string{
		`key_prefix "x" { policy = "read" intentions = "deny" }`, `{"session_prefix": {"": {"policy": "read", "intentions": "write"}}}`,
		`service "a" { comment = "b", policy = "read" }`,
	} {
		p, err := Parse(text)
		if err != nil || len(p.Ignored) != 1 || len(p.Rules) != 1 || p.Rules[0].Level != Read || p.Rules[0].Intentions != Unset {
			t.Errorf("%s: got %+v, %v", text, p, err)
		}
	}
}

// The parser of HCL continues after a NUL byte and a stray brace, so neither may hide the nesting that follows.
func TestParse_HiddenNesting(t *testing.T) {
	for want, text := range map[string]string{
		"NUL byte":         "a {\x00} b = " + strings.Repeat("[", 1000),
		"nested more than": strings.Repeat("a = [{ b { c }} b { c }} ", 1000),
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %.200v, want %s", err, want)
		}
	}
}

func TestCompileBoth_AllowsWhatEachAllows(t *testing.T) {
	rules := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Rule {
		return Rule{
			Resource: key, Name: rapid.StringMatching(`[ac]{0,2}`).Draw(t, "name"),
			Prefix: rapid.Bool().Draw(t, "prefix"), Level: rapid.SampledFrom([]Level{Get, Read, Write, Deny}).Draw(t, "level"),
		}
	}), 0, 6)
	rapid.Check(t, func(t *rapid.T) {
		a, b := rules.Draw(t, "a"), rules.Draw(t, "b")
		for _, name := range []string{"a", "aa", "aab", "ab", "ac", "b", "c", "ca", "cc", "ccd", "d"} {
			for _, verb := range []access.Verb{access.VerbGet, access.VerbPut} {
				allows := func(set *access.RuleSet) bool {
					p := access.Principal{Rights: access.NewRights([]access.Source{{Tenant: "t", Rules: set}})}
					return p.Allows(access.Request{Verb: verb, Kind: access.KindKV, Tenant: "t", Namespace: "n", Name: name, Match: access.MatchName})
				}
				if want := allows(Compile(a)) && allows(Compile(b)); allows(CompileBoth(a, b)) != want {
					t.Fatalf("%s %s should be %t", verb, name, want)
				}
			}
		}
	})
}

func TestParse_RejectsDeepNesting(t *testing.T) {
	for _, text := range []string{
		strings.Repeat("a {", 40_000), "key = " + strings.Repeat("[", 100_000), "key " + strings.Repeat("a ", 60_000) + "{}",
		strings.Repeat(`{"key":`, 9000) + "1" + strings.Repeat("}", 9000),
	} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%.20s is accepted", text)
		}
	}
}
