package filter

import (
	"testing"

	"supercluster/test/testutil/fuzzing"
)

// A valid expression keeps its meaning as a part of a larger one.
func FuzzCompile(f *testing.F) {
	for _, expression := range fuzzing.Seeds(f, `(Service|Checks|Node)\b`) {
		f.Add(expression)
	}
	f.Add(`not (Service.Port == 80 or (a in Service.Tags)) and (Service.ID != ")")`)
	f.Fuzz(func(t *testing.T, expression string) {
		compiled, err := Compile(expression, entryType)
		if err != nil || len(expression) > maxLength/2 {
			return
		}
		want := compiled.Matches(entry)
		if matches(t, "not ("+expression+")") == want || matches(t, "(Service.ID == web) and ("+expression+")") != want {
			t.Errorf("%s is %v only on its own", expression, want)
		}
	})
}
