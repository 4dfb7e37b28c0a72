package routing

import (
	"math/rand/v2"
	"net/netip"
	"regexp"
	"testing"
)

type request struct {
	target string
	fields []Field
}

func (q request) Fields() []Field                   { return q.fields }
func (q request) Lookup(name string) (string, bool) { return q.target, name == ":path" }
func (q request) Origin() (string, netip.Addr)      { return "web", netip.MustParseAddr("fe80::1%eth0") }

func is(want string) func(string) bool { return func(s string) bool { return s == want } }

func TestConditions(t *testing.T) {
	q := request{"/?a=%31&a=2&b", []Field{{"x", "1"}, {"x", "2"}}}
	local := Networks{netip.MustParsePrefix("fe80::/10")}
	for name, c := range map[string]struct {
		condition Condition
		want      bool
	}{
		"second line":            {Header("x", is("2"), HeaderOptions{}), true},
		"joined lines":           {Header("x", is("1,2"), HeaderOptions{IfMissing: true}), false},
		"inverted, one line":     {Header("x", is("2"), HeaderOptions{Invert: true}), false},
		"inverted, no line":      {Header("x", is("3"), HeaderOptions{Invert: true}), true},
		"missing":                {Header("y", is(""), HeaderOptions{}), false},
		"missing and allowed":    {Header("y", is(""), HeaderOptions{Invert: true, IfMissing: true}), true},
		"pseudo-header":          {Header(":path", is(q.target), HeaderOptions{}), true},
		"inverted pseudo-header": {Header(":path", is(q.target), HeaderOptions{Invert: true}), false},
		"encoded parameter":      {Query("a", is("%31")), true},
		"repeated parameter":     {Query("a", is("2")), false},
		"empty parameter":        {Query("b", is("")), true},
		"missing parameter":      {Query("c", is("")), false},
		"listener":               {Listener(is("web")), true},
		"client with a zone":     {Client(local, false), true},
		"excluded client":        {Client(local, true), false},
	} {
		m := Match{Conditions: []Condition{c.condition}, ExceptMethods: []string{"PUT"}}
		if m.Matches("GET", "/", q) != c.want || m.Matches("PUT", "/", q) {
			t.Errorf("%s: want %t for GET and false for PUT", name, c.want)
		}
	}
}

func TestMatch_PathsAgreeWithExpressions(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	path := func() string {
		text := "/"
		for range rnd.IntN(4) {
			text += string("/ab"[rnd.IntN(3)])
		}
		return text
	}
	for range 1000 {
		start, sent := path(), path()
		for rest, m := range map[string]Match{"": {Exact: true}, "(/.*)?": {Segments: true}, ".*": {}} {
			m.Start = start
			same := Match{Pattern: regexp.MustCompile(Whole(start + rest))}
			if m.Matches("GET", sent, nil) != same.Matches("GET", sent, nil) {
				t.Fatalf("%+v and %v differ for %s", m, same.Pattern, sent)
			}
		}
	}
}

func TestCompile(t *testing.T) {
	for _, c := range []struct{ regex, matching, other string }{
		{`a|b`, "b", "ab"}, {`a\C*`, "a\n\xff", "b"}, {`\Qa.`, "a.", "ab"}, {`\Q.\E+`, "..", "a"}, {`\\C`, `\C`, `\a`},
	} {
		re, err := Compile(Whole(c.regex))
		if err != nil || !re.MatchString(c.matching) || re.MatchString(c.other) {
			t.Errorf("%+v: got %v, %v", c, re, err)
		}
	}
}
