//go:build integration

package procs

import (
	"context"
	"net"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"testing"
)

func TestFreePorts_WhileProcessesStart(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var starting sync.WaitGroup
	defer starting.Wait()
	defer stop()
	for range 2 {
		starting.Go(func() {
			for ctx.Err() == nil {
				_ = exec.CommandContext(ctx, "true").Run()
			}
		})
	}
	for range 500 {
		ports, err := FreePorts(1)
		if err != nil {
			t.Fatal(err)
		}
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:"+strconv.Itoa(ports[0]))
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
	}
}

// One package starts dozens of development regions, and its claims last until it ends.
func TestFreeDevOffset_IsNotExhausted(t *testing.T) {
	taken := map[int]bool{}
	for range 50 {
		offset, err := FreeDevOffset(3)
		if err != nil || taken[offset] || claims.claim(8620+offset) == nil {
			t.Fatalf("offset %d after %d others: %v", offset, len(taken), err)
		}
		taken[offset] = true
	}
}

// TestFreePorts_OtherProcess plays its own second process: it finds the port claimed that the first one drew.
func TestFreePorts_OtherProcess(t *testing.T) {
	const drawn = "PROCS_TEST_DRAWN"
	if text, second := os.LookupEnv(drawn); second {
		port, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		if claims.claim(port) == nil {
			t.Fatalf("port %d was drawn twice", port)
		}
		return
	}
	ports, err := FreePorts(24)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[int]bool{}
	for _, port := range ports {
		if seen[port] || claims.claim(port) == nil {
			t.Errorf("port %d was given twice", port)
		}
		seen[port] = true
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestFreePorts_OtherProcess$")
	cmd.Env = append(os.Environ(), drawn+"="+strconv.Itoa(ports[0]))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
