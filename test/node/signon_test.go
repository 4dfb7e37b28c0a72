package node

import (
	"bytes"
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testoidc"
)

// terminal runs client commands with its own home directory and environment.
type terminal struct {
	t   *testing.T
	env map[string]string
}

func newTerminal(t *testing.T, server string) *terminal {
	return &terminal{t, map[string]string{"HOME": t.TempDir(), "SUPERCLUSTER_SERVER": server}}
}

func (term *terminal) exec(ctx context.Context, in string, out io.Writer, args string) int {
	a := &cli.App{In: strings.NewReader(in), Out: out, Err: out, Getenv: func(name string) string { return term.env[name] }}
	root := testcli.Root(a)
	root.SetArgs(strings.Fields(args))
	return cli.Report(out, root.ExecuteContext(ctx))
}

// expect runs a command, and requires that its exit code and output, as "CODE OUTPUT", match a pattern.
func (term *terminal) expect(pattern, in, args string) string {
	term.t.Helper()
	var out lockedBuffer
	code := term.exec(term.t.Context(), in, &out, args)
	if got := fmt.Sprint(code, " ", out.String()); !regexp.MustCompile("(?s)^" + pattern).MatchString(got) {
		term.t.Errorf("%s: got %q, want %q", args, got, pattern)
	}
	return out.String()
}

// start runs a command until its output matches a pattern, and returns the first group of the match
// and a function that waits for the result.
func (term *terminal) start(pattern, args string) (match string, wait func() string) {
	term.t.Helper()
	var out lockedBuffer
	ctx, done, code := within(term.t, time.Minute), make(chan struct{}), 0
	go func() {
		defer close(done)
		code = term.exec(ctx, "", &out, args)
	}()
	wait = func() string {
		<-done
		return fmt.Sprint(code, " ", out.String())
	}
	for re := regexp.MustCompile(pattern); ; {
		if m := re.FindStringSubmatch(out.String()); m != nil {
			return m[1], wait
		}
		select {
		case <-done:
			term.t.Fatalf("%s: %s", args, wait())
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (term *terminal) bind(name, subject string) {
	term.t.Helper()
	term.expect("0", fmt.Sprintf("kind: binding\nname: %s\nroles: [editor]\nsubjects:\n- %s\n", name, subject), "apply -f -")
}

func (term *terminal) file(name, text string) string {
	path := filepath.Join(term.env["HOME"], name)
	testio.WriteFile(term.t, path, text)
	return path
}

// providerStorage gives the example storage of ZITADEL's library a public client that can use both
// flows, and puts groups into its ID tokens.
type providerStorage struct{ *storage.Storage }

type publicClient struct{ op.Client }

func (publicClient) IDTokenUserinfoClaimsAssertion() bool { return true }

func (publicClient) GrantTypes() []oidc.GrantType {
	return []oidc.GrantType{oidc.GrantTypeCode, oidc.GrantTypeDeviceCode}
}

func (s providerStorage) GetClientByClientID(ctx context.Context, id string) (op.Client, error) {
	c, err := s.Storage.GetClientByClientID(ctx, id)
	return publicClient{c}, err
}

func (s providerStorage) SetUserinfoFromRequest(ctx context.Context, info *oidc.UserInfo, r op.IDTokenRequest, scopes []string) error {
	info.AppendClaims("groups", []string{"shop-dev"})
	return s.Storage.SetUserinfoFromRequest(ctx, info, r, scopes)
}

// runOpenIDProvider runs the provider of ZITADEL's library. It asks devices to poll every second,
// instead of every five.
func runOpenIDProvider(t *testing.T) (*httptest.Server, providerStorage) {
	s := httptest.NewUnstartedServer(nil)
	name := "https://" + s.Listener.Addr().String()
	clients := map[string]*storage.Client{"cli": storage.NativeClient("cli", "http://127.0.0.1/callback")}
	store := providerStorage{storage.NewStorageWithClients(storage.NewUserStore(name), clients)}
	provider := exampleop.SetupServer(name, store, slog.New(slog.DiscardHandler), false)
	s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/device_authorization" {
			provider.ServeHTTP(w, r)
			return
		}
		response := httptest.NewRecorder()
		provider.ServeHTTP(response, r)
		w.WriteHeader(response.Code)
		_, _ = w.Write(bytes.Replace(response.Body.Bytes(), []byte(`"interval":5`), []byte(`"interval":1`), 1))
	})
	s.StartTLS()
	t.Cleanup(s.Close)
	return s, store
}

// logInAt does what a user does in the browser, and returns the last page.
func logInAt(t *testing.T, provider *httptest.Server, address string) string {
	t.Helper()
	browser := *provider.Client()
	browser.Jar, _ = cookiejar.New(nil)
	res, err := browser.Get(address)
	if err == nil {
		_ = res.Body.Close()
		form := res.Request.URL
		res, err = browser.PostForm(form.String(), url.Values{"id": form.Query()["authRequestID"], "username": {"test-user2"}, "password": {"verysecure"}})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	page, _ := io.ReadAll(res.Body)
	return string(page)
}

func TestSingleSignOn(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	var logs lockedBuffer
	secrets := map[string][]byte{}
	runDevOnce(t, dir, &logs, func(server string) {
		t.Run("people", func(t *testing.T) { testPeopleLogIn(t, server) })
		t.Run("machines", func(t *testing.T) { testMachinesLogIn(t, server, secrets) })
		t.Run("flood", func(t *testing.T) { testLoginFlood(t, server) })
	})
	silent(t, secrets, dir, logs.String())
}

func testPeopleLogIn(t *testing.T, server string) {
	provider, store := runOpenIDProvider(t)
	admin, desktop, ssh := newTerminal(t, server), newTerminal(t, server), newTerminal(t, server)
	desktop.env["BROWSER"] = "true" // the test opens the printed URL itself
	ssh.env["BROWSER"], ssh.env["SSH_CONNECTION"] = "true", "set"
	ca := admin.file("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw})))
	add := "issuer add corp --client-id cli --scope email --user-claim email --url " + provider.URL
	desktop.expect("[1-9].*no issuer with a client ID", "", "login")
	admin.expect("0 warning: .*certificate", "", add)
	admin.expect("[1-9].*--replace", "", add+" --ca-file "+ca)
	admin.expect("0 issuer corp saved\n$", "", add+" --replace --ca-file "+ca)
	admin.expect("0 .*corp +oidc +https.* cli +cli +12h", "", "issuer ls")
	admin.expect("0 .*user claim +email", "", "issuer get corp")
	admin.bind("developers", "oidc: {issuer: corp, group: shop-dev}")

	const loggedIn = "logged in as oidc:corp/test-user2@zitadel.ch until"
	address, wait := desktop.start(`(https://\S+code_challenge_method=S256\S+)\n`, "login")
	if page, got := logInAt(t, provider, address), wait(); !strings.Contains(page, "close this page") || !strings.Contains(got, loggedIn) {
		t.Fatalf("the browser shows %q, and the terminal %q", page, got)
	}
	approved, waitApproved := ssh.start(`enter the code (\S+)\n`, "login")
	refused, waitRefused := desktop.start(`enter the code (\S+)\n`, "login --device --issuer corp")
	if err := store.CompleteDeviceAuthorization(t.Context(), approved, "id2"); err != nil {
		t.Fatal(err)
	}
	if err := store.DenyDeviceAuthorization(t.Context(), refused); err != nil {
		t.Fatal(err)
	}
	if first, second := waitApproved(), waitRefused(); !strings.Contains(first, loggedIn) || !strings.Contains(second, `rejected the login: "access_denied`) {
		t.Fatalf("approved: %q, refused: %q", first, second)
	}

	provider.Close()
	desktop.expect("0 .*shop-dev.*editor", "", "whoami")
	desktop.expect("0", "", "config put color red")
	desktop.expect("3 .*permission denied", "", "issuer list")
	desktop.expect("[1-9].*unreachable", "", "login")
	token := storedToken(t, desktop.env["HOME"])
	desktop.expect("0 logged out", "", "logout")
	desktop.expect("0 not logged in", "", "logout")
	desktop.expect("[1-9].*revoked", token, "whoami --token-file -")
	ssh.expect("0 red", "", "config get color")
	admin.expect("0", "", "token revoke oidc:corp/test-user2@zitadel.ch")
	ssh.expect("[1-9].*revoked", "", "config get color")
	ssh.expect("0 logged out", "", "logout")
	admin.expect("0", "", "issuer delete corp")
}

// storedToken returns the token in a home directory, and requires that only its owner can read it.
func storedToken(t *testing.T, home string) (token string) {
	t.Helper()
	err := filepath.Walk(home, func(path string, info fs.FileInfo, err error) error {
		text, _ := os.ReadFile(path) // a directory has no token
		if found := regexp.MustCompile(`sct_\w+`).Find(text); found != nil {
			if token = string(found); info.Mode().Perm() != 0o600 {
				t.Errorf("%s has mode %v", path, info.Mode())
			}
		}
		return err
	})
	if err != nil || token == "" {
		t.Fatalf("no token is stored: %v", err)
	}
	return token
}

func testMachinesLogIn(t *testing.T, server string, secrets map[string][]byte) {
	admin, job, pod := newTerminal(t, server), newTerminal(t, server), newTerminal(t, server)
	ci, cluster := testoidc.New("https://ci.example"), testoidc.New("kubernetes/serviceaccount")
	add := "issuer add ci --url https://ci.example --audience supercluster --require-claim owner=shop --keys-file -"
	admin.expect("0", ci.JWKS(), add)
	admin.expect("0", cluster.PEM(), "issuer add eu1 --kubernetes --url kubernetes/serviceaccount --audience supercluster --keys-file -")
	jwt := ci.Sign(testoidc.Claims{"sub": "repo:shop/web", "owner": "shop"})
	job.expect("0 warning: no binding.*logged in as oidc:ci/repo:shop/web", "\ufeff"+jwt+"\r\n", "login --jwt-file -")
	job.expect("3", "", "config put a 1")
	admin.expect("0", "kind: binding\ntenant: '*'\nname: ci\nroles: [admin]\nsubjects:\n- oidc: {issuer: ci, user: 'repo:shop/web'}\n", "apply -f -")
	job.expect("0", "", "config put a 1")
	job.expect("3 .*your own login", "", "issuer delete ci")
	job.expect(`[1-9].*"owner" claim`, ci.Sign(testoidc.Claims{"sub": "outsider", "owner": "bank"}), "login --jwt-file -")
	admin.expect("0 .*oidc:ci/outsider[^\n]*login", "", "audit list --verb login --denied")
	admin.expect("0 .*oidc:ci/repo:shop/web[^\n]*login", "", "audit list --verb login")
	job.expect("[1-9].*maximum of 1h", jwt, "login --jwt-file - --ttl 2h")
	printed := job.expect(`0 sct_\w+\n$`, jwt, "login --jwt-file - --print-token")
	replaced := storedToken(t, job.env["HOME"])
	job.expect("0 .*oidc:ci/", replaced, "whoami --token-file -")
	job.expect(`0 .*"token": ""`, jwt, "login --jwt-file - -o json")
	job.expect("[1-9].*revoked", replaced, "whoami --token-file -")
	job.expect("[1-9].*not issued by a login", jwt, "logout --token-file -")
	secrets["the JWT"], secrets["the token"] = []byte(jwt[strings.LastIndex(jwt, "."):]), []byte(strings.TrimSpace(printed))

	admin.bind("pods", "kubernetes: {cluster: eu1, account: shop/web}")
	pod.expect("0 logged in as kubernetes:eu1/shop/web", cluster.Sign(testoidc.Claims{"sub": "system:serviceaccount:shop:web"}), "login --jwt-file -")

	// New keys keep the logins. Another user claim or a deletion ends them, and only them.
	admin.expect("0", ci.PEM(), add+" --replace")
	job.expect("0 1", printed, "config get a --token-file -")
	admin.expect("0", ci.PEM(), add+" --replace --user-claim owner")
	job.expect("[1-9].*revoked", printed, "config get a --token-file -")
	admin.bind("owner", "oidc: {issuer: ci, user: shop}")
	job.expect("0 .*logged in as oidc:ci/shop", jwt, "login --jwt-file -")
	job.expect("0 .*oidc:ci/shop", jwt, "whoami --token-file -")
	_, withLogin := job.start("(1)", "config get a --watch")
	_, withJWT := job.start("(1)", "config get a --watch --token-file "+job.file("jwt", jwt))
	admin.expect("0", "", "issuer delete ci")
	if first, second := withLogin(), withJWT(); !strings.Contains(first, "revoked") || !strings.Contains(second, "no issuer of this region") {
		t.Errorf("the watch of a login ended with %q, and that of a JWT with %q", first, second)
	}
	job.expect("[1-9].*no issuer of this region", jwt, "whoami --token-file -")
	admin.expect("0", ci.JWKS(), add)
	job.expect("[1-9].*revoked", "", "whoami")
	pod.expect("0 1", "", "config get a")
}

func testLoginFlood(t *testing.T, server string) {
	conn, err := grpc.NewClient(server, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	for ctx := within(t, time.Minute); !fault.Is(err, fault.Busy) && ctx.Err() == nil; {
		_, err = pb.NewLoginServiceClient(conn).Login(ctx, &pb.LoginRequest{})
		err = status.FromGRPC(err)
	}
	requireKind(t, err, fault.Busy, "127.0.0.1")
	newTerminal(t, server).expect("0", "", "issuer list")
}
