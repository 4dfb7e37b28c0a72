package cli_test

import (
	"bytes"
	"context"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/testio"
)

func testToken(n byte) string { return rbac.FormatToken(rbac.Entropy{n, 20: n}) }

func bearer(ctx context.Context) string {
	return strings.TrimPrefix(strings.Join(metadata.ValueFromIncomingContext(ctx, "authorization"), ","), "Bearer ")
}

// tokenRecorder is a server that remembers the tokens that it receives.
type tokenRecorder struct {
	address string
	mu      sync.Mutex
	seen    []string
}

func startRecorder(t *testing.T) *tokenRecorder {
	r := &tokenRecorder{}
	r.address = (&fake{}).start(t, grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.seen = append(r.seen, bearer(ctx))
		return next(ctx, req)
	}))
	return r
}

// take returns the distinct tokens since the last take. A call without a token counts as "".
func (r *tokenRecorder) take() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := slices.Compact(r.seen)
	r.seen = nil
	return seen
}

// expect runs a write, and checks that all its calls send a token. It returns the standard error.
func (r *tokenRecorder) expect(t *testing.T, token string, env map[string]string, flags ...string) string {
	t.Helper()
	_, errOut, code := runCLI(t, env, append([]string{"config", "put", "a", "1"}, flags...)...)
	if seen := r.take(); code != 0 || !slices.Equal(seen, []string{token}) {
		t.Errorf("%q: exit %d, %q: sent %q, want %q", flags, code, errOut, seen, token)
	}
	return errOut
}

func writeTokenFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "token")
	testio.WriteFile(t, path, text)
	return path
}

// newApp returns an App as it is after parsing some flags.
func newApp(t *testing.T, env map[string]string, stdin string, flags ...string) *cli.App {
	t.Helper()
	app := &cli.App{In: strings.NewReader(stdin), Out: io.Discard, Err: &bytes.Buffer{}, Getenv: func(name string) string { return env[name] }}
	root := cli.New(app, cli.Commands{Access: []*cobra.Command{{Use: "nothing", Run: func(*cobra.Command, []string) {}}}})
	root.SetArgs(append(flags, "nothing"))
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return app
}

func mustRun(t *testing.T, env map[string]string, args ...string) string {
	t.Helper()
	out, errOut, code := runCLI(t, env, args...)
	if code != 0 {
		t.Fatalf("%q: exit %d, %q", args, code, errOut)
	}
	return out + errOut
}

func TestToken_Precedence(t *testing.T) {
	server, env := startRecorder(t), map[string]string{"XDG_CONFIG_HOME": t.TempDir()}
	server.expect(t, "", env, "--server", server.address)
	mustRun(t, env, "context", "add", "prod", "--server", server.address, "--token", testToken(1))
	server.expect(t, testToken(1), env)
	if err := newApp(t, env, "").SaveLogin(testToken(2)); err != nil {
		t.Fatal(err)
	}
	server.expect(t, testToken(2), env)

	with := maps.Clone(env)
	with["SUPERCLUSTER_TOKEN_FILE"] = writeTokenFile(t, testToken(3))
	server.expect(t, testToken(3), with)
	with["SUPERCLUSTER_TOKEN"] = testToken(4) + "\n"
	server.expect(t, testToken(4), with)
	server.expect(t, testToken(5), with, "--token", testToken(5))
	server.expect(t, testToken(6), with, "--token-file", writeTokenFile(t, "\ufeff"+testToken(6)+"\r\n\r\n"))

	if source, err := newApp(t, env, "", "--cert", "ops.pem").TokenSource(); source != nil || err != nil {
		t.Errorf("--cert does not replace the saved login (error %v)", err)
	}
	if err := newApp(t, env, "").ForgetLogin(); err != nil {
		t.Fatal(err)
	}
	server.expect(t, testToken(1), env)
}

func TestToken_InvalidSourceSendsNothing(t *testing.T) {
	server, secret := startRecorder(t), testToken(1)
	env := map[string]string{"SUPERCLUSTER_SERVER": server.address, "SUPERCLUSTER_TOKEN": testToken(2)}
	for _, c := range []struct {
		flags []string
		want  string
	}{
		{[]string{"--token", ""}, "--token: is empty"},
		{[]string{"--token", " "}, "the token is empty"},
		{[]string{"--token-file", ""}, "--token-file: is empty"},
		{[]string{"--token-file", "-"}, "the token is empty"},
		{[]string{"--token-file", writeTokenFile(t, "\ufeff\r\n")}, "the token is empty"},
		{[]string{"--token-file", writeTokenFile(t, secret+"\n"+secret)}, "one word"},
		{[]string{"--token-file", writeTokenFile(t, strings.Repeat(secret, 5000))}, "larger than"},
		{[]string{"--token-file", filepath.Join(t.TempDir(), "missing")}, "no such file"},
		{[]string{"--token-file", secret}, "must be the path of a file"},
		{[]string{"--token", secret, "--token-file", "a"}, "cannot be used together"},
		{[]string{"--timeout", secret}, "is not a duration"},
	} {
		_, errOut, code := runCLI(t, env, append([]string{"config", "put", "a", "1"}, c.flags...)...)
		if seen := server.take(); code != 2 || !strings.Contains(errOut, c.want) || strings.Contains(errOut, secret[25:]) || len(seen) > 0 {
			t.Errorf("%.60q: exit %d, %q, %d calls; want %q", c.flags, code, errOut, len(seen), c.want)
		}
	}
}

func TestToken_SavedOnlyForItsServers(t *testing.T) {
	own, other, env := startRecorder(t), startRecorder(t), map[string]string{"XDG_CONFIG_HOME": t.TempDir()}
	mustRun(t, env, "context", "add", "prod", "--server", own.address+",127.0.0.1:1", "--token", testToken(1))
	own.expect(t, testToken(1), env, "--server", own.address)
	if said := other.expect(t, "", env, "--server", other.address+","+own.address); !strings.Contains(said, "the token of context prod is not sent") {
		t.Errorf("no warning: %q", said)
	}
	substituted := maps.Clone(env)
	substituted["SUPERCLUSTER_SERVER"] = other.address
	other.expect(t, "", substituted)

	// A login at the substituted server does not replace the token of the context.
	if err := newApp(t, substituted, "").SaveLogin(testToken(2)); err != nil {
		t.Fatal(err)
	}
	other.expect(t, testToken(2), substituted)
	own.expect(t, testToken(1), env)

	// Members that the region names receive its token.
	err := newApp(t, env, "").AtServers(other.address).Connect(func(c *cli.Client) error {
		return c.Conn.PrepareWrite(t.Context(), &pb.WriteOptions{})
	})
	if seen := other.take(); err != nil || !slices.Equal(seen, []string{testToken(1)}) {
		t.Errorf("a member received %q (error %v)", seen, err)
	}

	mustRun(t, env, "context", "add", "prod", "--server", own.address)
	own.expect(t, "", env)
}

func TestToken_ContextKeepsItSecret(t *testing.T) {
	env, secret := map[string]string{"XDG_CONFIG_HOME": t.TempDir()}, testToken(1)
	dir := filepath.Join(env["XDG_CONFIG_HOME"], "supercluster")
	if _, errOut, code := runCLI(t, env, "context", "add", "far", "--server", "192.0.2.1:8502", "--token", secret); code != 2 || !strings.Contains(errOut, "without TLS") {
		t.Errorf("a context without TLS: exit %d, %q", code, errOut)
	}
	shown := mustRun(t, env, "context", "add", "prod", "--server", "127.0.0.1:1", "--token", secret)
	for _, args := range []string{"context ls", "context ls -o json", "context use prod", "config --help --token " + secret} {
		shown += mustRun(t, env, strings.Fields(args)...)
	}
	if info, err := os.Stat(filepath.Join(dir, "credentials.yaml")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the credentials file is %v (error %v)", info, err)
	}
	contexts, err := os.ReadFile(filepath.Join(dir, "contexts.yaml"))
	if err != nil || strings.Contains(string(contexts), "token") {
		t.Errorf("the context file is %q (error %v)", contexts, err)
	}
	testio.WriteFile(t, filepath.Join(dir, "credentials.yaml"), "credentials: "+secret)
	_, errOut, code := runCLI(t, env, "config", "get", "a")
	if code != 2 || !strings.Contains(errOut, "is malformed") || strings.Contains(shown+errOut, secret[25:]) {
		t.Errorf("exit %d; the commands printed:\n%s%s", code, shown, errOut)
	}
}

func TestToken_FileIsReadAgain(t *testing.T) {
	path := writeTokenFile(t, testToken(1))
	source, err := newApp(t, nil, "", "--token-file", path).TokenSource()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][2]string{{"", testToken(1)}, {testToken(2)[:40], testToken(1)}, {testToken(2) + "\n", testToken(2)}} {
		testio.WriteFile(t, path, c[0])
		if got, err := source(); got != c[1] || err != nil {
			t.Errorf("with %q in the file: got %q and error %v, want %q", c[0], got, err, c[1])
		}
	}
}

func TestToken_WatchResumesWithTheNewToken(t *testing.T) {
	path, seen := writeTokenFile(t, testToken(1)), make(chan string, 10)
	server := &fake{watch: func(_ *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchResponse]) error {
		seen <- bearer(stream.Context())
		if err := stream.SendHeader(metadata.Pairs("x-supercluster-revision", "41")); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(testToken(2)), 0o600); err != nil {
			return err
		}
		return status.ToGRPC(fault.New(fault.Denied, "the token was revoked"))
	}}
	_, errOut, code := runCLI(t, nil, "config", "watch", "--server", server.start(t), "--token-file", path)
	if code != 3 || len(seen) != 2 || <-seen != testToken(1) || <-seen != testToken(2) {
		t.Errorf("exit %d, %q; want one watch with each token, and then exit 3", code, errOut)
	}
}
