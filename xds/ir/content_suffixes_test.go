package ir

import "testing"

func TestSuffixChanges_FindsTheExpressionsThatASuffixReaches(t *testing.T) {
	for expression, want := range map[string]bool{
		`.*\.html`: true, `(?i)^/(a|b)\.HTML?$`: true, `/secret\..*`: true,
		`.*\.php(/.*)?`: false, `.*/\..*`: false, `/admin/.+`: false,
	} {
		if got := suffixChanges(expression, ".html", true); got != want {
			t.Errorf("%s starts to match: %t, want %t", expression, got, want)
		}
	}
	if suffixChanges(`/docs/.*`, ".html", false) || !suffixChanges(`/docs/[a-z]+`, ".html", false) {
		t.Error("only an expression that excludes the suffix ceases to match")
	}
}
