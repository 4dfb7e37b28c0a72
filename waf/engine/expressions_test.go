package engine

import (
	"math/rand/v2"
	"strings"
	"testing"

	"supercluster/waf/internal/prefilter"
)

func pick(random *rand.Rand, from ...string) string { return from[random.IntN(len(from))] }

func randomPattern(random *rand.Rand, depth int) (pattern string) {
	for range 1 + random.IntN(3) {
		if depth > 0 && random.IntN(3) == 0 {
			pattern += pick(random, "(", "(?:", "(?i:") + randomPattern(random, depth-1) + pick(random, "|", "") + randomPattern(random, depth-1) + ")"
		} else {
			pattern += pick(random, "a", "A", "k", "S", "ak", "ask", "é", "\u017f", "\u212a", `\xe9`, `\x00`, ".", `\W`, `\b`, "^", "[ak]", "[aA]", "[^a]", "[é<]", "<",
				"[kK]", "[s\u017f]", `\351`, `[\x80-\xff]`, `[^\x00-\x7f]`, `[^\x80-\xff]`, "[[:^lower:]]", `\Qa<\E`)
		}
		pattern += pick(random, "", "", "", "", "?", "*", "+", "{2}", "{0,2}", "{0}")
	}
	return pattern
}

func TestPrefilter_AdmitsEveryMatch(t *testing.T) { ForSeeds(t, admitsEveryMatch) }

func admitsEveryMatch(t *testing.T, random *rand.Rand) {
	matches, rejections := 0, 0
	for range 1500 {
		pattern := pick(random, "(?sm)", "(?ism)") + randomPattern(random, 2)
		e, err := compile(pattern)
		if err != nil {
			t.Fatal(pattern, err)
		}
		for range 40 {
			text := pick(random, "", strings.Repeat("_", prefilter.LongText))
			for range random.IntN(8) {
				text += pick(random, "a", "A", "k", "K", "s", "S", "ask", "é", "É", "\u017f", "\u212a", "\xe9", "\xc3", "\xe0\x81\xa1", "\x00", "<", "\n")
			}
			switch admitted, matched := e.filter.Admits(new(prefilter.Summarize(text))), e.re.MatchString(text); {
			case matched && !admitted:
				t.Fatalf("%q matches %q, which its filter rejects", pattern, text)
			case matched:
				matches++
			case !admitted:
				rejections++
			}
		}
	}
	if matches < 10_000 || rejections < 10_000 {
		t.Errorf("only %d matches and %d rejections", matches, rejections)
	}
}
