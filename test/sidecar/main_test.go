package sidecar

import (
	"context"
	"crypto/rand"
	"encoding/base64"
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
	key := filepath.Join(group.Dir, "secrets.key")
	if err := os.WriteFile(key, []byte(base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text())[:32])), 0o600); err != nil {
		return err
	}
	if err := os.Setenv("SUPERCLUSTER_SECRETS_KEY", key); err != nil { // servers inherit it, and users do not
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	region, err := group.StartRegion(ctx, binary, 1)
	if err == nil {
		server = region.Leader
	}
	return err
}

// user has a working directory and a namespace.
type user struct {
	t              *testing.T
	dir, namespace string
	env            []string
	client         *client.Client
}

func newUser(t *testing.T) *user { t.Parallel(); return newUserOf(t, server) }

func newUserOf(t *testing.T, address string) *user {
	u := &user{t: t, dir: t.TempDir(), namespace: "ns" + strconv.FormatInt(namespaces.Add(1), 10)}
	u.env = []string{
		"GOCOVERDIR=" + os.Getenv("GOCOVERDIR"),
		"PATH=" + os.Getenv("PATH") + ":/usr/sbin", "HOME=" + u.dir, "SC=" + binary,
		"SUPERCLUSTER_SERVER=" + address, "SUPERCLUSTER_NAMESPACE=" + u.namespace,
	}
	var err error
	u.client, err = client.New(client.Config{Servers: []string{address}, Namespace: u.namespace, Timeout: patience})
	u.must(err)
	t.Cleanup(func() { u.client.Close() })
	u.expect(0, "", "namespace", "create", u.namespace)
	return u
}

func (u *user) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

func (u *user) put(name, value string) { u.t.Helper(); u.putAs(pb.Format_FORMAT_TEXT, name, value) }

func (u *user) putAs(format pb.Format, name, value string) {
	u.t.Helper()
	_, err := u.client.PutConfig(u.t.Context(), &pb.Config{Name: name, Value: []byte(value), Format: format})
	u.must(err)
}

func (u *user) write(name, text string) {
	u.t.Helper()
	u.must(os.WriteFile(filepath.Join(u.dir, name), []byte(text), 0o600))
}

func (u *user) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(u.dir, name)) // a missing file is empty
	return string(text)
}

func (u *user) until(what string, ready func() bool) {
	u.t.Helper()
	if !wait.Until(patience, 5*time.Millisecond, ready) {
		u.t.Fatalf("timed out waiting for %s; output:\n%s", what, u.read("output"))
	}
}

// await waits until a file contains a text.
func (u *user) await(name, want string) {
	u.t.Helper()
	u.until(strconv.Quote(want)+" in "+name, func() bool { return strings.Contains(u.read(name), want) })
}

// command returns a command in a session of its own, so that it cannot touch the terminal of the tests.
func (u *user) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = u.dir, u.env, &syscall.SysProcAttr{Setsid: true}
	return cmd
}

// expect runs the binary, checks its exit code and a part of its output, and returns the output.
func (u *user) expect(code int, want string, args ...string) string {
	u.t.Helper()
	cmd := u.command(binary, args...)
	cmd.Stdin = strings.NewReader("input")
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		u.t.Fatalf("%q: got %v and %q, want exit code %d and %q", args, err, out, code, want)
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
	u.t.Helper()
	out, err := os.Create(filepath.Join(u.dir, "output"))
	u.must(err)
	defer out.Close()
	cmd := u.command(binary, args...)
	cmd.Stdout, cmd.Stderr = out, out
	return u.background(cmd)
}

func (u *user) background(cmd *exec.Cmd) *process {
	u.t.Helper()
	u.must(cmd.Start())
	p := &process{u, cmd, make(chan struct{})}
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // the tests read ProcessState
	}()
	u.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		<-p.done
	})
	return p
}

func (p *process) signal(sig syscall.Signal) {
	p.user.t.Helper()
	p.user.must(p.cmd.Process.Signal(sig))
}

// exits waits for an exit code. -1 means that a signal ended the process.
func (p *process) exits(code int) {
	p.user.t.Helper()
	select {
	case <-p.done:
	case <-time.After(patience):
		p.user.t.Fatalf("it did not exit; output:\n%s", p.user.read("output"))
	}
	if p.cmd.ProcessState.ExitCode() != code {
		p.user.t.Fatalf("got %v, want exit code %d; output:\n%s", p.cmd.ProcessState, code, p.user.read("output"))
	}
}

// pid returns the process ID in a file, once there is one.
func (u *user) pid(name string) int {
	u.t.Helper()
	u.await(name, "\n")
	pid, err := strconv.Atoi(strings.TrimSpace(u.read(name)))
	u.must(err)
	return pid
}

func running(pid int) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err == nil && !strings.Contains(string(stat), ") Z ")
}
