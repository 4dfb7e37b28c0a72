package proxies

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// patience bounds each wait for something that must happen.
const patience = 2 * time.Minute

// region is the development server that all tests share. Each scenario has its own namespace.
var region struct {
	once         sync.Once
	group        *procs.Group
	binary, grpc string
	err          error
}

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(closing{m})
}

// closing stops the region after the tests.
type closing struct{ *testing.M }

func (c closing) Run() int {
	code := c.M.Run()
	if region.group != nil {
		region.group.Close()
	}
	return code
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func useRegion(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIP: it starts several programs: run it without -short")
	}
	binary := need.Program(t, "make build", cmp.Or(os.Getenv("SUPERCLUSTER_BINARY"), "../../bin/supercluster"))
	region.once.Do(func() { region.binary, region.err = binary, startRegion(binary) })
	must(t, region.err)
}

func startRegion(binary string) (err error) {
	if region.group, err = procs.NewGroup(); err != nil {
		return err
	}
	ports, err := procs.FreePorts(7)
	if err != nil {
		return err
	}
	at := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	region.grpc = at(2)
	process, err := region.group.Start("supercluster", binary, "dev", "--data-dir", filepath.Join(region.group.Dir, "data"), "--http", at(0), "--dns", at(1),
		"--grpc", at(2), "--raft", at(3), "--admin", at(4), "--federation", at(5), "--probe", at(6), "--vault", "", "--etcd", "")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return procs.WaitUntil(ctx, "the region", func(ctx context.Context) bool {
		return exec.CommandContext(ctx, binary, "--server", region.grpc, "--timeout", "1s", "namespace", "list").Run() == nil
	}, process)
}

// run runs the command-line tool, and returns its standard output and exit code.
func run(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), region.binary, append([]string{"--server", region.grpc, "--timeout", patience.String()}, args...)...)
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err, exit := cmd.Run(), new(exec.ExitError); !errors.As(err, &exit) {
		must(t, err)
	}
	return out.String(), errOut.String(), cmd.ProcessState.ExitCode()
}

// mustRun is run for a command that must succeed.
func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	stdout, stderr, code := run(t, args...)
	if code != 0 {
		t.Fatalf("supercluster %q: exit code %d\n%s%s", args, code, stdout, stderr)
	}
	return stdout
}
