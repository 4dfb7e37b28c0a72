package files

import (
	"encoding/json"
	"regexp"
	"slices"
	"testing"

	"supercluster/internal/base/syntax"
	"supercluster/test/testutil/fuzzing"
)

// Every problem names its file and line, and an accepted definition can be sent to a server.
func FuzzParse(f *testing.F) {
	for _, text := range fuzzing.Seeds(f, `[={]`) {
		f.Add([]byte(text))
	}
	// An address template inspects the network of the host, and can resolve names.
	mayHaveTemplate := regexp.MustCompile(`(?i)\{[{\\]|\\(x|u0+)7b|\\173`)
	located := regexp.MustCompile(`^agent:[1-9]\d*:`)
	f.Fuzz(func(t *testing.T, data []byte) {
		if text, _ := syntax.Text(data); mayHaveTemplate.Match(text) {
			return
		}
		r := &reader{config: &Config{}}
		r.parse("agent", data)
		for _, message := range slices.Concat(r.problems, r.config.Warnings) {
			if !located.MatchString(message) {
				t.Errorf("the message has no position: %s", message)
			}
		}
		if _, err := json.Marshal([]any{r.config.Services, r.config.Checks}); err != nil && len(r.problems) == 0 {
			t.Fatal(err)
		}
	})
}
