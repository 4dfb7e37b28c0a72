package node

import (
	"context"
	"encoding/base64"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

// callout is a process of `supercluster auth` or `supercluster waf`.
type callout struct {
	t   *testing.T
	cmd *exec.Cmd
	log *lockedBuffer
}

func startCallout(t *testing.T, server string, args ...string) callout {
	t.Helper()
	need.Server(t)
	c := callout{t, exec.Command("supercluster", append(args, "--listen", "127.0.0.1:0", "--server", server)...), &lockedBuffer{}}
	c.cmd.Stdout, c.cmd.Stderr, c.cmd.SysProcAttr = c.log, c.log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.cmd.Process.Kill(); _ = c.cmd.Wait() })
	return c
}

// awaitLog waits until the log has a text so many times.
func (c callout) awaitLog(text string, count int) {
	c.t.Helper()
	if !wait.Until(time.Minute, 10*time.Millisecond, func() bool { return strings.Count(c.log.String(), text) >= count }) {
		c.t.Fatalf("the log does not have %q %d times:\n%s", text, count, c.log.String())
	}
}

// reload replaces a file and sends SIGHUP.
func (c callout) reload(file, text, logged string) {
	c.t.Helper()
	testio.WriteFile(c.t, file, text)
	if err := c.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		c.t.Fatal(err)
	}
	c.awaitLog(logged, 1)
}

// The authenticator and the firewall start in a region that is alone, even for the first time.
// They reload on SIGHUP, register again when their instance is gone, and deregister on SIGTERM.
func TestCallouts_InARegionThatIsAlone(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	d, clients := startRegions(t, 2, nil)
	ctx, dc2 := within(t, 3*time.Minute), clients[1]
	dc2.putUntil(ctx, t, "a", "1", "id-1") // dc2 knows its home
	if err := d.Kill("dc1"); err != nil {
		t.Fatal(err)
	}
	for service, tt := range map[string]struct{ command, flag, text string }{
		"supercluster-auth": {"auth", "--secrets=", "session_keys: [" + base64.StdEncoding.EncodeToString(make([]byte, 32)) + "]"},
		"waf":               {"waf", "--rules=own=", `SecRule ARGS "pink" "id:1,deny"`},
	} {
		t.Run(tt.command, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "file")
			testio.WriteFile(t, file, tt.text)
			c := startCallout(t, d.All[1].Config.Listen.GRPC, tt.command, tt.flag+file)
			c.awaitLog(": registered", 1)
			c.reload(file, "broken", "cannot reload a file")
			c.reload(file, tt.text, ": reloaded")
			for _, in := range instancesOf(ctx, t, dc2, service, 1) {
				if _, err := dc2.registry.DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{Service: service, Id: in.GetId()}); err != nil {
					t.Fatal(err)
				}
			}
			c.awaitLog(": registered", 2)
			_ = c.cmd.Process.Signal(syscall.SIGTERM)
			if err := c.cmd.Wait(); err != nil {
				t.Errorf("%v\n%s", err, c.log.String())
			}
			instancesOf(ctx, t, dc2, service, 0)
		})
	}
}

func instancesOf(ctx context.Context, t *testing.T, c regionClient, service string, want int) []*pb.Instance {
	t.Helper()
	list, err := c.registry.ListInstances(ctx, &pb.ListInstancesRequest{Service: service})
	if len(list.GetInstances()) != want {
		t.Fatalf("%v, %v, want %d instances", list, err, want)
	}
	return list.GetInstances()
}
