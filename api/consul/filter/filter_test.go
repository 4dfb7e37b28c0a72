package filter

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"supercluster/api/consul/wire"
)

var (
	entryType = reflect.TypeFor[wire.ServiceEntry]()
	// entry has no Node, Weights or Locality, so that selectors meet nil pointers.
	entry = wire.ServiceEntry{
		Service: &wire.Service{ID: "web", Port: 80, Tags: []string{"a", "/api", "x-y"}, Meta: map[string]string{"k": "v", "a-b": "/v"}},
		Checks:  []*wire.Check{{Status: "passing"}, {Status: "critical", ServiceTags: []string{"a"}}},
	}
	results = map[string]bool{
		`Service.ID == web`: true, `Service.ID != "web"`: false, `we in Service.ID`: true, "Service.ID matches `^w.b$`": true,
		`Service.ID matches "(web|x)"`: true, `Service.Port == 80`: true, `Service.Port == 81`: false, `Service.EnableTagOverride == false`: true,
		`a in Service.Tags`: true, `x in Service.Tags`: false, `Service.Tags contains "x-y"`: true, `Service.Tags is empty`: false,
		`"/api" in Service.Tags`: true, `Service.Meta["a-b"] == "/v"`: true, `k in Service.Meta`: true, `v in Service.Meta`: false,
		`Service.Meta.x == ""`: false, `Service.Meta.x != a`: true, `a not in Service.Meta.x`: true, `Service.Meta.x not matches "a"`: true,
		`Service.TaggedAddresses.lan.Port != 1`: true, `Service.Weights.Passing == 1`: false, `Node.Meta.a == b`: false,
		`Checks.Status == passing`: true, `Checks.Status != passing`: true, `Checks.Status == warning`: false,
		`a in Checks.ServiceTags`: true, `Checks is not empty`: true, `Service.Proxy.Upstreams.DestinationName != a`: false,
	}
)

func matches(t *testing.T, expression string) bool {
	t.Helper()
	f, err := Compile(expression, entryType)
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	return f.Matches(entry)
}

func TestMatches(t *testing.T) {
	for expression, want := range results {
		if got := matches(t, expression); got != want {
			t.Errorf("%s: got %v", expression, got)
		}
	}
}

func TestCompile_Rejects(t *testing.T) {
	for expression, want := range map[string]string{
		`foo`:                                 "no match found",
		`Service.Nope.x == 1`:                 `Selector "Service.Nope" is not valid`,
		`service.ID == web`:                   `Selector "service" is not valid`,
		`Service.ID == web or Nope == 1`:      `Selector "Nope" is not valid`,
		`Service.Proxy.Config.a == 1`:         `Selector "Service.Proxy.Config" is not valid`,
		`Service.Port == a`:                   `Failed to coerce value "a" for selector "Service.Port"`,
		`Service.Tags == a`:                   `Invalid match operator "Equal" for selector "Service.Tags"`,
		`Service.Port matches a`:              `Invalid match operator "Matches"`,
		`a in Checks`:                         `Invalid match operator "In"`,
		`Service.ID matches "("`:              "Failed to compile regular expression",
		`any Checks as c { c.Status == a }`:   "not supported",
		`Service.ID matches "(abcdef){1000}"`: "more than 5000 terms",

		strings.Repeat("(", 40) + "Service.ID == a":       "Unmatched parentheses",
		"(Service.ID == a) and group16 is empty":          `Selector "group16" is not valid`,
		"Service.ID == " + strings.Repeat("a", maxLength): "the limit is 8192",
	} {
		if _, err := Compile(expression, entryType); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: got %v, want %s", expression, err, want)
		}
	}
}

func TestCompile_AcceptsLongAndNestedExpressions(t *testing.T) {
	const term = `Service.Meta.k == "other"`
	if !matches(t, strings.Repeat(term+" or ", 200)+"Service.Port == 80") || matches(t, strings.Repeat("(", 100)+term+strings.Repeat(")", 100)) {
		t.Error("wrong result")
	}
}

func TestMatches_RandomCombinations(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	terms := []string{`Service.Port == 80`, `Service.Port == 81`, `"/api" in Service.Tags`, `Checks.Status == warning`}
	var generate func(depth int) (string, bool)
	generate = func(depth int) (string, bool) {
		if depth == 0 {
			term := terms[random.IntN(len(terms))]
			return term, results[term]
		}
		a, x := generate(random.IntN(depth))
		b, y := generate(random.IntN(depth))
		switch random.IntN(3) {
		case 0:
			return fmt.Sprintf("(%s and %s)", a, b), x && y
		case 1:
			return fmt.Sprintf("(%s or %s)", a, b), x || y
		default:
			return "not " + a, !x
		}
	}
	for range 60 {
		expression, want := generate(4)
		if got := matches(t, expression); got != want {
			t.Errorf("%s: got %v", expression, got)
		}
		// A damaged expression may be valid or not, but must not panic.
		at := random.IntN(len(expression))
		if f, err := Compile(expression[:at]+expression[at+1:], entryType); err == nil {
			f.Matches(entry)
		}
	}
}
