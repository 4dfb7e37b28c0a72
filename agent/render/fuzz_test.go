package render

import (
	"context"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/fuzzing"
)

// A template that fails has no output, and its error reveals no secret and is not a recovered panic.
func FuzzRender(f *testing.F) {
	for _, text := range fuzzing.Seeds(f, `\{\{`) {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		output, err := execute(ctx, secretInputs(t), `{{$p := secret "db#password"}}`+text)
		if err == nil {
			return
		}
		if output != "" {
			t.Errorf("got the output %q with the error %v", output, err)
		}
		for _, forbidden := range []string{secret, "runtime error"} {
			if strings.Contains(err.Error(), forbidden) && !strings.Contains(text, forbidden) {
				t.Error(err)
			}
		}
	})
}
