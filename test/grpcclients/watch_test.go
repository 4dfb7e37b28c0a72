package grpcclients

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testio"
)

// watcher is a real client that says who answers its calls, whenever that changes.
type watcher struct {
	t    *testing.T
	said chan string
}

// watch starts a client that calls xds:///web without end.
func watch(ctx context.Context, t *testing.T, command []string, bootstrap string) *watcher {
	t.Helper()
	command = append([]string{}, command...)
	if last := len(command) - 1; last > 0 {
		command[last] = strings.Replace(command[last], "client.", "watch.", 1)
	} else {
		command = append(command, "watch")
	}
	ctx, cancel := context.WithCancel(ctx)
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	// Node asks the name server of a target only when it is told to.
	cmd.Env = append(os.Environ(), "GRPC_XDS_BOOTSTRAP="+bootstrap, "GRPC_NODE_USE_ALTERNATIVE_RESOLVER=true")
	cmd.Stderr = os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	w := &watcher{t: t, said: make(chan string, 1000)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			w.said <- lines.Text()
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-done
		_ = cmd.Wait()
	})
	return w
}

// until waits for the client to say something.
func (w *watcher) until(want string, limit time.Duration) {
	w.t.Helper()
	timer := time.NewTimer(limit)
	defer timer.Stop()
	var said []string
	for {
		select {
		case line := <-w.said:
			if said = append(said, line); line == want {
				return
			}
		case <-timer.C:
			w.t.Fatalf("within %v the client said %q, want %q", limit, said, want)
		}
	}
}

// each runs a test with every real client at the same time, but some by name.
func each(t *testing.T, run func(t *testing.T, command []string), but ...string) {
	for _, c := range clients(t) {
		if slices.Contains(but, c.name) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			t.Parallel() // they mostly wait
			command, missing := c.command()
			if missing != "" {
				need.Missing(t, "%s is missing: run tools/install.sh --all", missing)
			}
			run(t, command)
		})
	}
}

// region is a server of its own with one service.
type region struct {
	address string
	conn    *grpc.ClientConn
	process *procs.Process
}

func (r region) register(ctx context.Context, t *testing.T, id string, port uint32) {
	t.Helper()
	_, err := pb.NewRegistryServiceClient(r.conn).RegisterInstance(ctx, &pb.RegisterInstanceRequest{
		Instance: &pb.Instance{Service: "web", Id: id, Address: "127.0.0.1", Port: port},
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (r region) deregister(ctx context.Context, t *testing.T, id string) {
	t.Helper()
	if _, err := pb.NewRegistryServiceClient(r.conn).DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{Service: "web", Id: id}); err != nil {
		t.Fatal(err)
	}
}

// proxies counts the clients of the server.
func (r region) proxies(ctx context.Context, t *testing.T) int {
	t.Helper()
	list, err := pb.NewProxyServiceClient(r.conn).ListProxies(ctx, &pb.ListProxiesRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return len(list.GetProxies())
}

func startRegion(ctx context.Context, t *testing.T, group *procs.Group, binary, grpc string) region {
	t.Helper()
	address, process := startDev(ctx, t, group, binary, grpc)
	conns, err := procs.Dial(address, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conns[0].Close() })
	return region{address: address, conn: conns[0], process: process}
}

// writeBootstrap writes what `proxy bootstrap --grpc` makes, edited.
func writeBootstrap(ctx context.Context, t *testing.T, binary string, edit func(string) string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(ctx, binary, append([]string{"proxy", "bootstrap", "--grpc", "my-client"}, args...)...).Output()
	if err != nil {
		t.Fatalf("proxy bootstrap --grpc: %v", err)
	}
	path := filepath.Join(t.TempDir(), "xds.json")
	testio.WriteFile(t, path, edit(string(out)))
	return path
}

func newGroup(t *testing.T) *procs.Group {
	t.Helper()
	group := procs.GroupFor(t)
	return group
}
