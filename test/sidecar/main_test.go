package sidecar

import (
	"context"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/shell"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// patience is long enough for a heavily loaded machine.
const patience = time.Minute

var (
	// binary is SUPERCLUSTER_BINARY, or else built by TestMain.
	binary string
	// server is the address of the shared server.
	server string
	// namespaces counts the namespaces of the tests.
	namespaces atomic.Int64
)

func TestMain(m *testing.M) {
	group, err := procs.NewGroup()
	if err == nil {
		err = startServer(group)
	}
	if err != nil {
		log.Fatal(err)
	}
	goleak.VerifyTestMain(runner(func() int {
		defer group.Close()
		return m.Run()
	}))
}

type runner func() int

func (r runner) Run() int { return r() }

func startServer(group *procs.Group) (err error) {
	if binary = os.Getenv("SUPERCLUSTER_BINARY"); binary == "" {
		binary = filepath.Join(group.Dir, "supercluster")
		build := exec.Command("go", "build", "-ldflags=-w", "-o", binary, "../../cmd/supercluster")
		if build.Stderr = os.Stderr; build.Run() != nil {
			log.Fatal("cannot build the binary")
		}
	}
	if binary, err = filepath.Abs(binary); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	region, err := startRegion(ctx, group)
	if err == nil {
		server = region.Leader
	}
	return err
}

// startRegion starts a server that has a key for secrets.
func startRegion(ctx context.Context, group *procs.Group) (*procs.Region, error) {
	return group.StartRegionAt(ctx, binary, 1, procs.Place{Secrets: true})
}

// user has a working directory and a namespace.
type user struct {
	shell.Shell
	namespace string
	client    *client.Client
}

func newUser(t *testing.T) *user { t.Parallel(); return newUserOf(t, server) }

// bareUser returns a user of the default namespace, without a client.
func bareUser(t *testing.T, address string) *user {
	u := &user{Shell: shell.New(t, procs.GroupFor(t), patience), namespace: "default"}
	u.Env = append(u.Env, "PATH="+os.Getenv("PATH")+":/usr/sbin", "SC="+binary, "SUPERCLUSTER_SERVER="+address)
	return u
}

func newUserOf(t *testing.T, address string) *user {
	u := bareUser(t, address)
	u.namespace = "ns" + strconv.FormatInt(namespaces.Add(1), 10)
	u.Env = append(u.Env, "SUPERCLUSTER_NAMESPACE="+u.namespace)
	var err error
	u.client, err = client.New(client.Config{Servers: []string{address}, Namespace: u.namespace, Timeout: patience})
	u.Must(err)
	t.Cleanup(func() { u.client.Close() })
	u.expect(0, "", "namespace", "create", u.namespace)
	return u
}

func (u *user) put(name, value string) { u.Helper(); u.putAs(pb.Format_FORMAT_TEXT, name, value) }

func (u *user) putAs(format pb.Format, name, value string) {
	u.Helper()
	_, err := u.client.PutConfig(u.Context(), &pb.Config{Name: name, Value: []byte(value), Format: format})
	u.Must(err)
}

func (u *user) until(what string, ready func() bool) {
	u.Helper()
	if !wait.Until(patience, 5*time.Millisecond, ready) {
		u.Fatalf("timed out waiting for %s; output:\n%s", what, u.Read("output"))
	}
}

// await waits until a file contains a text.
func (u *user) await(name, want string) {
	u.Helper()
	u.until(strconv.Quote(want)+" in "+name, func() bool { return strings.Contains(u.Read(name), want) })
}

func (u *user) command(program string, args ...string) *exec.Cmd {
	return u.Command(context.Background(), append([]string{program}, args...)...)
}

// expect runs the binary, checks its exit code and a part of its output, and returns the output.
func (u *user) expect(code int, want string, args ...string) string {
	u.Helper()
	cmd := u.command(binary, args...)
	cmd.Stdin = strings.NewReader("input")
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		u.Fatalf("%q: got %v and %q, want exit code %d and %q", args, err, out, code, want)
	}
	return string(out)
}

// process is the binary in the background. It writes to the file "output".
type process struct {
	user *user
	cmd  *exec.Cmd
	done chan struct{}
}

func (u *user) start(args ...string) *process {
	u.Helper()
	out, err := os.Create(u.Path("output"))
	u.Must(err)
	defer out.Close()
	cmd := u.command(binary, args...)
	cmd.Stdout, cmd.Stderr = out, out
	return u.background(cmd)
}

func (u *user) background(cmd *exec.Cmd) *process {
	u.Helper()
	u.Must(cmd.Start())
	p := &process{u, cmd, make(chan struct{})}
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // the tests read ProcessState
	}()
	u.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		<-p.done
	})
	return p
}

func (p *process) signal(sig syscall.Signal) {
	p.user.Helper()
	p.user.Must(p.cmd.Process.Signal(sig))
}

// exits waits for an exit code. -1 means that a signal ended the process.
func (p *process) exits(code int) {
	p.user.Helper()
	select {
	case <-p.done:
	case <-time.After(patience):
		p.user.Fatalf("it did not exit; output:\n%s", p.user.Read("output"))
	}
	if p.cmd.ProcessState.ExitCode() != code {
		p.user.Fatalf("got %v, want exit code %d; output:\n%s", p.cmd.ProcessState, code, p.user.Read("output"))
	}
}

// pid returns the process ID in a file, once there is one.
func (u *user) pid(name string) int {
	u.Helper()
	u.await(name, "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(u.Read(name)))
	u.Must(err)
	return pid
}

func running(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err == nil && !strings.Contains(string(stat), ") Z ")
}
