package signon

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/cmd/supercluster/cli"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testoidc"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestHasBrowser(t *testing.T) {
	for _, tt := range []struct {
		set, goos string
		want      bool
	}{
		{"", "linux", false},
		{"DISPLAY", "linux", true},
		{"WAYLAND_DISPLAY", "linux", true},
		{"DISPLAY SSH_CONNECTION", "linux", false},
		{"", "darwin", true},
		{"SSH_TTY", "darwin", false},
	} {
		env := map[string]string{}
		for name := range strings.FieldsSeq(tt.set) {
			env[name] = "set"
		}
		if got := hasBrowser(func(name string) string { return env[name] }, tt.goos); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

func TestCallback_IgnoresOtherRequests(t *testing.T) {
	c := &callback{path: "/callback", state: "right", response: make(chan url.Values, 1)}
	for _, tt := range []struct {
		method, target   string
		status, received int
	}{
		{http.MethodOptions, "/callback?state=right&code=a", http.StatusNoContent, 0},
		{http.MethodGet, "/favicon.ico", http.StatusNotFound, 0},
		{http.MethodGet, "/callback?state=wrong&code=a", http.StatusBadRequest, 0},
		{http.MethodGet, "/callback?code=a", http.StatusBadRequest, 0},
		{http.MethodGet, "/callback?state=right&code=a", http.StatusOK, 1},
		{http.MethodGet, "/callback?state=right&code=b", http.StatusOK, 1},
	} {
		w := httptest.NewRecorder()
		if c.ServeHTTP(w, httptest.NewRequest(tt.method, tt.target, nil)); w.Code != tt.status || len(c.response) != tt.received {
			t.Errorf("%+v: status %d, %d responses", tt, w.Code, len(c.response))
		}
	}
}

func TestCheckNonce(t *testing.T) {
	id := testoidc.New("https://id.example")
	for nonce, valid := range map[any]bool{"mine": true, "other": false, nil: false} {
		if err := oidc.CheckNonce(id.Sign(testoidc.Claims{"nonce": nonce}), "mine"); (err == nil) != valid {
			t.Errorf("nonce %v: %v", nonce, err)
		}
	}
}

func TestChooseProvider(t *testing.T) {
	two := []*pb.LoginProvider{{Name: "a"}, {Name: "b"}}
	for _, tt := range []struct {
		all        []*pb.LoginProvider
		name, want string
	}{{two[:1], "", "chose a"}, {two, "b", "chose b"}, {two, "", "several issuers"}, {two[:1], "b", "one of: a"}, {nil, "", "issuer add"}} {
		p, err := chooseProvider(tt.all, tt.name)
		got := "chose " + p.GetName()
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

// These mistakes are reported before any call, so the address of the server is not even valid.
func TestCommands_RejectBadInput(t *testing.T) {
	dir, id := t.TempDir(), testoidc.New("https://id.example")
	defer func(path string) { serviceAccountToken = path }(serviceAccountToken)
	serviceAccountToken = filepath.Join(dir, "pod-token")
	private := filepath.Join(dir, "key.pem")
	testio.WriteFile(t, private, strings.ReplaceAll(id.PEM(), "PUBLIC", "PRIVATE"))
	const add = "issuer add a --url https://id.example"
	for args, want := range map[string]string{
		"login --device --jwt-file -":      "cannot be used together",
		"login --jwt-file -":               "is empty",
		"login --jwt-file=":                "is empty",
		"login --jwt-file " + id.Sign(nil): "instead of a file name",
		"login --kubernetes":               "pod-token",
		"login --ttl 0":                    "greater than 0",
		"issuer add a --audience a":        "--url: is required",
		add:                                "--audience: is required",
		add + " --audience a --keys-file " + private: "private or symmetric",
	} {
		a := &cli.App{In: strings.NewReader("\n"), Out: io.Discard, Err: io.Discard, Getenv: func(name string) string { return map[string]string{"HOME": dir}[name] }}
		root := cli.New(a, cli.Commands{Access: []*cobra.Command{LoginCommand(a), IssuerCommand(a)}})
		root.SetArgs(append(strings.Fields(args), "--server", "no-port"))
		if err := root.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "eyJ") {
			t.Errorf("%.60s: %v, want %q", args, err, want)
		}
	}
}
