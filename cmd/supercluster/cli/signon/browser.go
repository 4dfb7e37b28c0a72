package signon

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/oauth2"

	"supercluster/auth/oidc"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// hasBrowser reports whether a browser that this process starts is likely to reach the user.
func hasBrowser(getenv func(string) string, goos string) bool {
	if getenv("SSH_CONNECTION") != "" || getenv("SSH_TTY") != "" {
		return false
	}
	return goos == "darwin" || getenv("BROWSER") != "" || getenv("DISPLAY") != "" || getenv("WAYLAND_DISPLAY") != ""
}

// OpenBrowser starts a browser without waiting for it. A failure is not an error, because the user
// can open the printed URL.
func OpenBrowser(a *cli.App, address string) {
	command := strings.Fields(a.Getenv("BROWSER"))
	switch {
	case len(command) > 0:
	case runtime.GOOS == "darwin":
		command = []string{"open"}
	default:
		command = []string{"xdg-open"}
	}
	if browser := exec.Command(command[0], append(command[1:], address)...); browser.Start() == nil {
		_ = browser.Process.Release()
	}
}

// browserFlow obtains an ID token with the authorization code grant, PKCE and a loopback redirect
// (RFC 8252).
func (p *provider) browserFlow(ctx context.Context, a *cli.App) (string, error) {
	if p.OAuth.Endpoint.AuthURL == "" {
		return "", fault.New(fault.Unsupported, "issuer %s has no authorization endpoint", p.Name).WithHint("use --device or --jwt-file")
	}
	listener, redirect, err := listen(p.OAuth.RedirectURL)
	if err != nil {
		return "", err
	}
	config := p.OAuth
	config.RedirectURL = redirect.String()
	verifier, nonce := oauth2.GenerateVerifier(), rand.Text()
	back := &callback{path: cmp.Or(redirect.Path, "/"), state: rand.Text(), response: make(chan url.Values, 1)}
	defer back.serve(listener)()

	address := config.AuthCodeURL(back.state, oauth2.S256ChallengeOption(verifier), oauth2.SetAuthURLParam("nonce", nonce))
	a.Remark("To log in, open this URL in a browser on this machine. Waiting on %s.\n%s", redirect.Host, address)
	OpenBrowser(a, address)
	var response url.Values
	select {
	case response = <-back.response:
	case <-ctx.Done():
		return "", p.failure(ctx, ctx.Err())
	}
	switch {
	case response.Has("iss") && response.Get("iss") != p.Issuer: // RFC 9207
		return "", fault.New(fault.Unauthenticated, "the login response is from a different provider")
	case response.Get("code") == "":
		return "", p.Rejection(response.Get("error"), response.Get("error_description"))
	}
	token, err := config.Exchange(p.Context(ctx), response.Get("code"), oauth2.VerifierOption(verifier))
	if err != nil {
		return "", p.failure(ctx, err)
	}
	id, err := p.IDToken(token)
	if err != nil {
		return "", err
	}
	return id, oidc.CheckNonce(id, nonce)
}

// listen opens the port of a redirect URL, or a free port if it has none, and returns the URL with
// that port.
func listen(redirectURL string) (net.Listener, *url.URL, error) {
	redirect, err := oidc.ParseLoopbackRedirect("redirect_url", redirectURL)
	if err != nil {
		return nil, nil, err
	}
	host := redirect.Hostname()
	if host == "localhost" {
		host = "127.0.0.1"
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, cmp.Or(redirect.Port(), "0")))
	if err != nil {
		return nil, nil, fault.Wrap(fault.Unavailable, err, "cannot listen for the redirect to %s", redirect).
			WithHint("stop the program that uses the port, or use --device")
	}
	redirect.Host = net.JoinHostPort(redirect.Hostname(), strconv.Itoa(listener.Addr().(*net.TCPAddr).Port))
	return listener, redirect, nil
}

// callback receives the redirect from the provider. Other requests, such as preflight requests or
// those of a tab from an earlier login, do not end the login.
type callback struct {
	path, state string
	response    chan url.Values
}

// serve serves the listener until stop is called.
func (c *callback) serve(listener net.Listener) (stop func()) {
	server := &http.Server{Handler: c, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second, MaxHeaderBytes: 64 << 10}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // it ends with ErrServerClosed
	return func() {
		_ = server.Close()
		serving.Wait()
	}
}

func (c *callback) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	switch {
	case r.URL.Path != c.path:
		http.NotFound(w, r)
		return
	case r.Method == http.MethodOptions:
		w.WriteHeader(http.StatusNoContent)
		return
	case r.Method != http.MethodGet || subtle.ConstantTimeCompare([]byte(query.Get("state")), []byte(c.state)) != 1:
		http.Error(w, "This page does not belong to the running login. Open the URL that `supercluster login` printed.", http.StatusBadRequest)
		return
	}
	const page = "You can close this page. The terminal shows the result of the login.\n"
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Content-Length", strconv.Itoa(len(page)))
	w.Header().Set("Cache-Control", "no-store")
	// The page is sent first, because the server closes soon after the response is delivered.
	_, _ = io.WriteString(w, page)
	_ = http.NewResponseController(w).Flush()
	select {
	case c.response <- query:
	default: // the page was reloaded
	}
}
