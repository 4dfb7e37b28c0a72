package programs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"supercluster/test/shell"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// patience limits every wait. It is long because the machine may be busy.
const patience = 3 * time.Minute

// object is a JSON object.
type object = map[string]any

// session is the test of one program: its tenant, its processes, and a directory with ca.pem, client.pem and client.key.
type session struct {
	shell.Shell
	region  *region
	tenant  string
	outages *barrier
	// etcd is a client of the tenant.
	etcd *clientv3.Client
}

func newSession(t *testing.T, r *region, tenant string, outages *barrier) *session {
	s := &session{Shell: newShell(t), region: r, tenant: tenant, outages: outages}
	r.writeCredentials(s.Group.Dir, tenant)
	s.etcd = s.connect(tenant)
	return s
}

// newShell returns a shell whose programs inherit the environment, unless they are isolated.
func newShell(t *testing.T) shell.Shell {
	return shell.Shell{T: t, Group: procs.GroupFor(t), Patience: patience}
}

// connect returns a client of all nodes with a certificate for a name.
func (s *session) connect(name string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: s.region.urls(), TLS: s.region.tlsConfig(name), Logger: zap.NewNop()})
	s.Must(err)
	s.Cleanup(func() { _ = client.Close() })
	return client
}

// loseLeader returns as soon as the leader of the region has been killed, which happens when all programs have called it.
func (s *session) loseLeader() {
	s.Helper()
	s.Must(s.outages.wait())
}

// installed returns the path of a file that tools/third-party.sh installs.
func (s *session) installed(name string) string {
	s.Helper()
	path, err := filepath.Abs(filepath.Join(os.Getenv("SUPERCLUSTER_THIRD_PARTY"), name))
	s.Must(err)
	if _, err := os.Stat(path); err != nil {
		s.Fatalf("%s is not installed: run `tools/third-party.sh`: %v", filepath.Base(name), err)
	}
	return path
}

// start runs a program until the test ends, and shows the end of its log if the test fails.
func (s *session) start(name string, args ...string) *procs.Process {
	s.Helper()
	return s.startAt(procs.Place{}, name, args...)
}

// startAt is start in the network of a place.
func (s *session) startAt(place procs.Place, name string, args ...string) (p *procs.Process) {
	s.Helper()
	there := s.Shell
	there.Enter = place.Inside
	p = there.Start(name, args...)
	s.Cleanup(func() { _ = p.Kill() })
	return p
}

// run returns the output of a command that must succeed.
func (s *session) run(cmd *exec.Cmd) string {
	s.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		s.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return string(out)
}

// command runs in the directory of the session.
func (s *session) command(args ...string) *exec.Cmd {
	return s.Command(s.ctx(), args...)
}

// isolated returns the prefix of a command that gets some variables, and none of the user's addresses, credentials or settings.
func (s *session) isolated(variables ...string) []string {
	return append([]string{"env", "-i", "PATH=" + os.Getenv("PATH"), "HOME=" + s.Group.Dir, "TMPDIR=" + s.Group.Dir}, variables...)
}

// ctx returns a context for one step.
func (s *session) ctx() context.Context {
	ctx, cancel := context.WithTimeout(s.Context(), patience)
	s.Cleanup(cancel)
	return ctx
}

// eventually fails the test unless a condition returns nil in time, and before one of the processes exits.
func (s *session) eventually(what string, condition func(context.Context) error, processes ...*procs.Process) {
	s.Helper()
	err := poll(func(ctx context.Context) error {
		for _, p := range processes {
			if p.Exited() {
				return wait.Stop(fmt.Errorf("%s has exited", p.Name))
			}
		}
		return condition(ctx)
	})
	if err != nil {
		s.Fatalf("waiting for %s: %v", what, err)
	}
}

// put writes a key, also during an election.
func (s *session) put(key, value string) {
	s.Helper()
	s.eventually("a put", func(ctx context.Context) error {
		_, err := s.etcd.Put(ctx, key, value)
		return err
	})
}

// awaitKeys waits until a number of keys have a prefix.
func (s *session) awaitKeys(prefix string, count int64) {
	s.Helper()
	s.eventually("the keys below "+prefix, func(ctx context.Context) error {
		res, err := s.etcd.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
		if err != nil {
			return err
		}
		return same(res.Count, count)
	})
}

// poll returns the last error of a condition that does not succeed in time.
func poll(condition func(context.Context) error) error {
	return wait.Poll(context.Background(), patience, 100*time.Millisecond, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), patience/6)
		defer cancel()
		return condition(ctx)
	})
}

func same[T comparable](got, want T) error {
	if got != want {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func freeAddresses(t *testing.T, n int) (addresses []string) {
	ports, err := procs.FreePorts(n)
	check(t, err)
	for _, port := range ports {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	return addresses
}
