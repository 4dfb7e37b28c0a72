package node

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/testutil/need"
	"supercluster/internal/testutil/testcli"
	"supercluster/internal/testutil/testdev"
)

// TestDevControl_Errors: what a control refuses has the same kind, and so the same exit code, in the command.
func TestDevControl_Errors(t *testing.T) {
	need.Server(t)
	d := testdev.StartFederation(t, 2, nil)
	d.All[1].Stop()
	for _, c := range []struct {
		name, a, b string
		kind       fault.Kind
		text       string
	}{
		{"cut", "dc1", "dc9", fault.NotFound, "the regions are dc1, dc2"},
		{"cut", "dc1", "dc1", fault.Invalid, "specify two different regions"},
		{"kill-region", "dc9", "", fault.NotFound, "the regions are dc1, dc2"},
		{"kill-region", "dc2", "", fault.Conflict, "supercluster dev start-region dc2"},
		{"start-region", "dc9", "", fault.NotFound, "the regions are dc1, dc2"},
	} {
		var out bytes.Buffer
		line := fmt.Sprintf("dev %s %s %s --admin %s", c.name, c.a, c.b, d.All[0].Config.Listen.Admin)
		got, want := testcli.Run(t.Context(), strings.Fields(line), nil, &out, &out), cli.Report(io.Discard, fault.New(c.kind, "expected"))
		if got != want || !strings.Contains(out.String(), c.text) {
			t.Errorf("%s: exit %d with %q, want %d with %q", line, got, out.String(), want, c.text)
		}
	}
}
