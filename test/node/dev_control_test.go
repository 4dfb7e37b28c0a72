package node

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/node"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testdev"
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

func TestDev_NamesThePortThatARegionCannotOpen(t *testing.T) {
	offset, err := procs.FreeDevOffset(3)
	if err != nil {
		t.Fatal(err)
	}
	taken, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 8512+offset))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	dev, err := node.NewDev(node.DevOptions{PortOffset: offset, Federated: true, Regions: 3, Logs: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	defer dev.Close()
	err = dev.Run(within(t, time.Minute), func() { t.Error("the regions are ready") })
	if got := fmt.Sprint(err); !strings.Contains(got, "region dc2") || !strings.Contains(got, taken.Addr().String()) {
		t.Errorf("got %q, want the region and the address", got)
	}
}
