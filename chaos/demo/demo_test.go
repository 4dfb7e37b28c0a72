package demo

import (
	"bytes"
	"strings"
	"testing"

	"supercluster/chaos/tally"
)

// Without dig the demo says so; where nothing may be skipped it fails.
func TestWithoutDig(t *testing.T) {
	var out bytes.Buffer
	d := &demo{Tally: tally.Tally{Out: &out}}
	t.Setenv(requireEnv, "")
	if err := d.withoutDig(); err != nil || !strings.Contains(out.String(), "SKIP dig") {
		t.Errorf("got %v and %q, want a line that says SKIP", err, out.String())
	}
	t.Setenv(requireEnv, "1")
	if err := d.withoutDig(); err == nil {
		t.Errorf("%s=1 and no dig, but the demo passes", requireEnv)
	}
}
