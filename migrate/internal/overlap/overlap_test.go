package overlap

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"unicode"
)

func TestSearch(t *testing.T) {
	for _, tt := range []struct {
		in, out         string
		last            rune
		exists, decided bool
	}{
		{`/api/.*`, `/.*`, '~', false, true},
		{`a*`, `a{0,20}`, '~', true, true},
		{`.`, `[ -~]`, '~', false, true},
		{`.`, `[ -~]`, unicode.MaxRune, true, true},
		{`\t`, `a`, unicode.MaxRune, false, true},
		{`a\b`, `b`, '~', false, false},
		{`(`, `b`, '~', false, false},
		{`.*a.{20}`, `.*`, '~', false, false},
	} {
		machines := []Machine{{Compile(tt.in), true}, {Compile(tt.out), false}}
		exists, decided := Search(machines, tt.last, func(visited, _, _ int) bool { return visited < 100 })
		if exists != tt.exists || decided != tt.decided {
			t.Errorf("%+v: got exists %v, decided %v", tt, exists, decided)
		}
	}
}

func randomExpression(random *rand.Rand, depth int) string {
	atoms := []string{"a", "b", "A", "(?i:a)", "[ab]", "[^a]", "[^ -b]", ".", ".*", "^", "$"}
	if depth == 0 {
		return atoms[random.IntN(len(atoms))]
	}
	forms := []string{"%s%s", "(%s|%s)", "(%s)*%s", "%s(%s)?", "(%s)+%s"}
	return fmt.Sprintf(forms[random.IntN(len(forms))], randomExpression(random, depth-1), randomExpression(random, random.IntN(depth)))
}

// One machine limits texts to three characters, so package regexp can try every text that the
// expressions tell apart. That checks both answers.
func TestSearch_AgreesWithRegexp(t *testing.T) {
	texts := []string{""}
	for i := 0; len(texts[i]) < 3; i++ {
		for _, letter := range "abA/z" {
			texts = append(texts, texts[i]+string(letter))
		}
	}
	answers := map[bool]int{}
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 0))
		machines, left, description := []Machine{{Compile(".{0,3}"), true}}, slices.Clone(texts), ""
		for range 2 + random.IntN(3) {
			expression, accept := randomExpression(random, random.IntN(4)), random.IntN(2) == 0
			re := regexp.MustCompile("^(?:" + expression + ")$")
			left = slices.DeleteFunc(left, func(s string) bool { return re.MatchString(s) != accept })
			machines = append(machines, Machine{Compile(expression), accept})
			description += fmt.Sprintf(" %q=%v", expression, accept)
		}
		exists, decided := Search(machines, '~', func(_, _, _ int) bool { return true })
		if answers[exists]++; !decided || exists != (len(left) > 0) {
			t.Fatalf("seed %d:%s: exists %v, decided %v, but the texts are %q", seed, description, exists, decided, left)
		}
	}
	if min(answers[true], answers[false]) < 200 {
		t.Errorf("the cases are one-sided: %v", answers)
	}
}
