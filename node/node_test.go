//go:build integration

package node

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/node/config"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testio"
)

func singleNode(t *testing.T, flags map[string][]string) config.Server {
	t.Helper()
	file := filepath.Join(t.TempDir(), "server.yaml")
	testio.WriteFile(t, file, "node: n1\nmembers: {n1: '127.0.0.1:8300'}\n")
	flags["data-dir"] = []string{t.TempDir()}
	c, _, err := LoadConfig(file, flags)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Without TLS, every caller is an operator, so a program that changes the configuration must not get around its checks.
func TestRun_RejectsAnExposedPlaintextListener(t *testing.T) {
	c := singleNode(t, map[string][]string{})
	c.Listen.HTTP = "192.0.2.1:8500"
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, joining := Join(ctx, c, nil)
	_, _, restoring := Restore(ctx, c, nil)
	for name, err := range map[string]error{"Run": Run(ctx, c, Options{Logs: io.Discard}), "Join": joining, "Restore": restoring} {
		if err == nil || !strings.Contains(err.Error(), "loopback") {
			t.Errorf("%s: error = %v, want one that requires loopback", name, err)
		}
	}
}

func TestRun_ReleasesItsPortsAfterAFailedStart(t *testing.T) {
	ports, err := procs.FreePorts(6)
	if err != nil {
		t.Fatal(err)
	}
	flags := map[string][]string{}
	for i, name := range []string{"http", "grpc", "raft", "probe", "admin", "dns"} {
		flags[name] = []string{fmt.Sprint("127.0.0.1:", ports[i])}
	}
	c := singleNode(t, flags)
	for attempt := range 2 {
		if err := Run(t.Context(), c, Options{Logs: io.Discard}); err == nil || !strings.Contains(err.Error(), c.DataDir) {
			t.Fatalf("attempt %d: error = %v, want one about the empty data directory", attempt, err)
		}
	}
}
