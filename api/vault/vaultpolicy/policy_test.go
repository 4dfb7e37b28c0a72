package vaultpolicy

import (
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

func TestParse(t *testing.T) {
	want := []Rule{{"a/", true, []string{"list", "read"}}, {"b*c", false, []string{"deny"}}}
	for _, text := range []string{
		"name = \"x\"\npath \"/a/*\" { policy = \"read\" }\npath \"b*c\" {\n comment = \"no\"\n capabilities = [\"deny\", \"subscribe\"]\n}\npath \"identity/+\" {}",
		`{"path": {"a/*": {"capabilities": ["read", "list"]}, "b*c": {"capabilities": ["deny"]}}}`,
		`{"path": [{"a/*": {"capabilities": ["read", "list"]}}, {"b*c": {"capabilities": ["deny"]}}]}`,
	} {
		if got, err := Parse(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		"\npath \"a/+*\" {}":                                           `line 2, path "a/+*": invalid use of wildcards`,
		"path \"a/{{identity.entity.id}}\" {}":                         "line 1, path \"a/{{identity.entity.id}}\": this template",
		"path \"a\" {\n\n denied_parameters = { a = [] }\n}":           `line 3, path "a": denied_parameters is not supported`,
		"path \"a\" {\n min_wrapping_ttl = 1\n}":                       "line 2",
		"path \"a\" {\n capabilities = [\n\"READ\"]\n}":                `line 3, path "a": invalid capability "READ"`,
		"path \"a\" {\n capabilities = []\n capabilities = []}":        "at 3:2",
		"path \"a\" { capabilities = \"read\" }":                       "must be a list",
		"\n\nkey \"a\" {}":                                             `line 3: invalid key "key"`,
		"path \"a\" {\n":                                               "failed to parse policy",
		"{\"path\": {\n\"a\": {\"allowed_parameters\": {\"a\": []}}}}": `line 2, path "a": allowed_parameters`,
	} {
		if _, err := Parse(text); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

// The library's time is quadratic in the depth.
func TestParse_Nesting(t *testing.T) {
	for _, text := range []string{
		"a = " + strings.Repeat("[", 10_000),
		strings.Repeat("a = [{ b { c }} b { c }} ", 5000),
		" " + strings.Repeat(`{"a":`, 10_000) + "{}" + strings.Repeat("}", 10_000),
		"{" + strings.Repeat(`"a" `, 1000) + `:{"b":{}}}`,
	} {
		if _, err := Parse(text); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "nested more than") {
			t.Errorf("%.20s: got %.200v", text, err)
		}
	}
	for _, text := range []string{"{\"a\":{\x00," + strings.Repeat(`"a":{`, 1000), "a {\x00} b = " + strings.Repeat("[", 1000)} {
		if _, err := Parse(text); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "NUL byte") {
			t.Errorf("%.20q: got %.200v", text, err)
		}
	}
	if _, err := Parse(`path "` + strings.Repeat("[", 100) + `" {} # ` + strings.Repeat("{", 100)); err != nil {
		t.Error(err)
	}
}

// Any text is either rejected or compiles.
func TestParse_Mutations(t *testing.T) {
	random := rand.New(rand.NewPCG(67, 2))
	pieces := []string{"path", " ", `"`, `"a/*"`, "{", "}", "[", "]", "=", ":", ",", "\n", "\\", "capabilities", `"read"`, "<<E\n", "99999999999999999999", "null", "${", "\xff"}
	accepted := 0
	for i := range 20000 {
		text := []string{DefaultText[:110], `{"path":{"a":{"capabilities":["read"]}}}`}[i%2]
		for range 1 + random.IntN(3) {
			at := random.IntN(len(text) + 1)
			text = text[:at] + pieces[random.IntN(len(pieces))] + text[min(len(text), at+random.IntN(4)):]
		}
		if rules, err := Parse(text); err == nil {
			accepted++
			Compile(rules, nil)
		} else if !fault.Is(err, fault.Invalid) {
			t.Fatalf("%q: %v", text, err)
		}
	}
	if accepted == 0 {
		t.Error("no text was accepted")
	}
}

// The review of a change relies on these bounds: whatever a token gains is in Bound of the new rules, or in Uncovered.
func TestBounds(t *testing.T) {
	random := rand.New(rand.NewPCG(67, 3))
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	policy := func() (rules []Rule) {
		for range random.IntN(4) {
			path := pick("", "a", "a/", "a/b", "a/b/", "a/{{identity.entity.aliases.m.name}}", "a/{{identity.entity.aliases.m.name}}/")
			rules = append(rules, Rule{path, random.IntN(3) > 0, [][]string{nil, {"read"}, {"list"}, {"read", "list"}, {Deny}}[random.IntN(5)]})
		}
		return rules
	}
	holder := func(set *access.RuleSet) func(name string) bool {
		p := access.Principal{Rights: access.NewRights([]access.Source{{Tenant: "t", Rules: set}})}
		return func(name string) bool {
			return p.Allows(access.Request{Verb: access.VerbUse, Kind: access.KindVaultPath, Tenant: "t", Name: name})
		}
	}
	for i := range 6000 {
		before, after, others := policy(), policy(), policy()
		for _, rules := range [][]Rule{before, after, others} {
			if i%2 == 1 && len(rules) > 0 {
				rules[0].Path = pick("+/b", "a/+/", "+/+/c", "+/", "+/{{identity.entity.aliases.m.name}}", rules[0].Path)
			}
		}
		login := &Login{Accessor: "m", Name: pick("b", "c", "b/c")}
		if random.IntN(4) == 0 {
			login = nil
		}
		had, has := holder(Compile(append(before, others...), login)), holder(Compile(append(after, others...), login))
		bound, uncovered := holder(Bound(after)), holder(Uncovered(before, after, others))
		for _, name := range []string{"read:a", "read:a/b", "read:a/c", "read:a/b/c", "read:b", "list:a/", "list:a/b/", "list:a/c/", "list:a/b/c/", "list:b/"} {
			if has(name) && !had(name) && !bound(name) && !uncovered(name) {
				t.Fatalf("%s is gained by %+v from %v to %v beside %v", name, login, before, after, others)
			}
		}
	}
}
