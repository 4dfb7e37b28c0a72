package sidecar

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

const envoy, builtin = "envoy", "builtin"

// engines are those of the sidecar that makes a call, and of the one that accepts it.
type engines struct{ caller, callee string }

// enginePairs are the cases of every test with sidecars. The tag `full` adds the other pairs.
var enginePairs = []engines{{builtin, builtin}, {envoy, envoy}}

func onEachPair(t *testing.T, test func(*user, engines)) {
	t.Parallel()
	for _, e := range enginePairs {
		t.Run(e.caller+"-"+e.callee, func(t *testing.T) { test(newUser(t), e) })
	}
}

// sidecar starts `proxy run` with flags that are separated by spaces, and waits until it is ready.
func (u *user) sidecar(engine, id, format string, values ...any) *process {
	u.Helper()
	args := slices.Concat([]string{"proxy", "run", id, "--engine", engine}, strings.Fields(fmt.Sprintf(format, values...)))
	if engine == envoy {
		path, err := filepath.Abs(need.Program(u.T, "make tools", procs.FindEnvoy("", "../.."), "envoy"))
		u.Must(err)
		args = append(args, "--envoy", path)
	}
	temp, err := os.MkdirTemp("", "") // t.TempDir is too long for the path of a socket
	u.Must(err)
	u.Cleanup(func() { u.Must(os.RemoveAll(temp)) })
	ready := "proxy " + id + " is ready"
	before := strings.Count(u.Read("output"), ready)
	p := u.spawn("env", slices.Concat([]string{"TMPDIR=" + temp, binary}, args)...)
	u.until(ready, func() bool { return strings.Count(u.Read("output"), ready) > before })
	return p
}

// serveHTTP runs an application, and returns its port.
func (u *user) serveHTTP(handler http.HandlerFunc) string {
	s := httptest.NewServer(handler)
	u.Cleanup(s.Close)
	return strconv.Itoa(s.Listener.Addr().(*net.TCPAddr).Port)
}

// serveEcho runs a TCP application that sends a greeting first, and returns its port.
func (u *user) serveEcho() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	u.Must(err)
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			running.Go(func() {
				defer conn.Close()
				fmt.Fprintln(conn, "hello")
				_, _ = io.Copy(conn, conn)
			})
		}
	})
	u.Cleanup(func() { l.Close(); running.Wait() })
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}

// get requests HOST[/PATH] on a new connection, with pairs of header names and values. It returns "STATUS SERVER BODY" or the error.
func get(port, target string, headers ...string) string {
	host, path, _ := strings.Cut(target, "/")
	req, err := http.NewRequest(http.MethodGet, "http://127.0.0.1:"+port+"/"+path, nil) //nolint:noctx // the client has a timeout
	if err != nil {
		return err.Error()
	}
	req.Host = host
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	res, err := (&http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body) // a short body fails the comparison
	return fmt.Sprintf("%d %s %s", res.StatusCode, res.Header.Get("Server"), body)
}

// session is a connection to the application of serveEcho.
type session struct {
	net.Conn
	lines *bufio.Reader
}

// dialTCP returns a connection that ends with the test.
func (u *user) dialTCP(port string) net.Conn {
	conn, err := net.Dial("tcp", "127.0.0.1:"+port)
	u.Must(err)
	u.Cleanup(func() { conn.Close() })
	u.Must(conn.SetDeadline(time.Now().Add(patience)))
	return conn
}

// open returns a session and its greeting, or the error.
func (u *user) open(port string) (session, string) {
	conn, err := net.Dial("tcp", "127.0.0.1:"+port)
	if err != nil {
		return session{}, err.Error()
	}
	u.Cleanup(func() { conn.Close() })
	s := session{conn, bufio.NewReader(conn)}
	return s, s.read()
}

func (s session) read() string {
	_ = s.SetDeadline(time.Now().Add(patience)) // if it fails, so does the read
	line, err := s.lines.ReadString('\n')
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(line)
}

func (s session) echo(word string) string {
	fmt.Fprintln(s, word)
	return s.read()
}

// greeting opens and closes a session.
func (u *user) greeting(port string) string {
	s, greeting := u.open(port)
	if s.Conn != nil {
		s.Close()
	}
	return greeting
}

// matches requires a text to match a regular expression.
func (u *user) matches(pattern, got string) {
	u.Helper()
	if !regexp.MustCompile(pattern).MatchString(got) {
		u.Fatalf("got %q, want %q; output:\n%s", got, pattern, u.Read("output"))
	}
}

// becomes waits until the result of a function matches a regular expression.
func (u *user) becomes(pattern string, result func() string) {
	u.Helper()
	var got string
	want := regexp.MustCompile(pattern)
	wait.WithBackoff(patience, func() bool { got = result(); return want.MatchString(got) })
	u.matches(pattern, got)
}
