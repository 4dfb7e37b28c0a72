package keyaudit

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"supercluster/api/core"
	"supercluster/registry/access"
)

func TestName(t *testing.T) {
	for want, r := range map[string]access.Request{
		"/registry/é":   {Name: "/registry/é", Match: access.MatchName},
		`a\x00\xff\x0a`: {Name: "a\x00\xff\n", Match: access.MatchName},
		`a\x2a`:         {Name: "a*", Match: access.MatchName},
		"a*":            {Name: "a", End: "b", Match: access.MatchRange},
		"*":             {Match: access.MatchPrefix},
		"[a, c)":        {Name: "a", End: "c", Match: access.MatchRange},
		"[a, )":         {Name: "a", Match: access.MatchRange},
		strings.Repeat("k", maxKey) + `\...(1000000 bytes)`: {Name: strings.Repeat("k", 1e6), Match: access.MatchName},
	} {
		if r.Kind = access.KindKV; Name(&r) != want {
			t.Errorf("got %s, want %s", Name(&r), want)
		}
	}
}

// An escaped key is printable and bounded, and unless it is cut, it determines the key.
func TestEscape_Property(t *testing.T) {
	pieces := []string{"a", `\`, "x41", "*", "[", "\x00", "\xff", "\xc3", "é", "\u202e", "\ufffd", " ", "\n"}
	for seed := range uint64(2000) {
		g := rand.New(rand.NewPCG(seed, 0))
		var key strings.Builder
		for range g.IntN(200) {
			key.WriteString(pieces[g.IntN(len(pieces))])
		}
		text := escape(key.String())
		if !utf8.ValidString(text) || len(text) > maxKey+24 || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Fatalf("seed %d: %q", seed, text)
		}
		if back, _ := strconv.Unquote(`"` + text + `"`); back != key.String() && !strings.HasSuffix(text, " bytes)") {
			t.Fatalf("seed %d: %q is escaped as %s", seed, key.String(), text)
		}
	}
}

func TestGroups_AreBounded(t *testing.T) {
	effects := make([]core.Effect, MaxNames+10)
	for i := range effects {
		effects[i].Request = access.Request{Verb: access.VerbPut, Kind: access.KindKV, Name: strconv.Itoa(i), Match: access.MatchName}
	}
	effects[1].Verb = access.VerbDelete
	groups := Groups(effects)
	if len(groups) != 2 || len(groups[0].Names) != MaxNames || groups[0].Reason() != "9 more keys are not listed" || groups[1].Names[0] != "1" {
		t.Errorf("%+v", groups)
	}
}
