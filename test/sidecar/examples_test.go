//go:build full

package sidecar

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"supercluster/agent"
	"supercluster/agent/data"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testsource"
)

// The examples in deploy/agent, unmodified, route requests while instances come and go.
func TestAgent_ProxyExamples(t *testing.T) {
	t.Parallel()
	for _, proxy := range []string{"haproxy", "nginx"} {
		t.Run(proxy, func(t *testing.T) {
			u := newUser(t)
			url := u.copyExample(proxy)
			p := u.start("agent", "--config", proxy+".yaml")
			u.served(url, "503")
			u.register("a")
			u.served(url, "a")
			u.register("b@host")
			u.served(url, "a", "b@host")
			u.expect(0, "", "service", "deregister", "web", "a")
			u.served(url, "b@host")
			u.expect(0, "", "service", "deregister", "web", "b@host")
			u.served(url, "503")
			u.register("c")
			u.served(url, "c")
			p.signal(syscall.SIGTERM)
			p.exits(0)
			u.served(url, "c") // the proxy does not depend on the agent
			pid := u.pid("run/" + proxy + ".pid")
			u.Must(syscall.Kill(pid, syscall.SIGTERM))
			u.until("the proxy to exit", func() bool { return !running(pid) })
			other := u.background(u.command("sleep", "600")) // it has the ID of the proxy after a reboot
			u.Write("run/"+proxy+".pid", strconv.Itoa(other.cmd.Process.Pid)+"\n")
			u.expect(0, "", "agent", "--once", "--config", proxy+".yaml")
			if u.served(url, "c"); !running(other.cmd.Process.Pid) {
				t.Error("the reload command signaled another process")
			}
			if strings.Contains(u.Read("output"), "level=ERROR") {
				t.Errorf("the agent logged an error:\n%s", u.Read("output"))
			}
		})
	}
}

// A second tier needs a second region, so this test gives the agent its endpoints directly.
func TestAgent_ProxyBackupTier(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	for _, proxy := range []string{"haproxy", "nginx"} {
		t.Run(proxy, func(t *testing.T) {
			u := newUser(t)
			url, near, far := u.copyExample(proxy), u.serve("near"), u.serve("far")
			source, store := testsource.New(t, nil)
			source.Set(data.Key{Kind: data.Service, Name: "web"}, data.Arrange([]data.Endpoint{
				{Instance: "a", Region: "dc1", Address: "127.0.0.1", Port: port(near), Share: 1},
				{Instance: "a", Region: "dc2", Address: "127.0.0.1", Port: port(far), Share: 1, Priority: 1},
				{Instance: "ipv6", Region: "dc2", Address: "::ffff:127.0.0.1", Port: port(far), Share: 1, Priority: 1},
			}))
			out, err := os.Create(u.Path("output"))
			u.Must(err)
			defer out.Close()
			a, err := agent.New(agent.Options{
				Load: func() (agent.Config, error) { return agent.ReadConfig(u.Path(proxy + ".yaml")) },
				Log:  slog.New(slog.DiscardHandler), Environ: u.Env, Stdout: out, Stderr: out,
			})
			u.Must(err)
			u.Must(a.Once(t.Context(), store))
			u.served(url, "near")
			near.Close()
			u.served(url, "far")
		})
	}
}

// copyExample copies an example to the working directory, and returns the URL that its proxy will have.
func (u *user) copyExample(proxy string) string {
	if u.command("sh", "-c", "command -v "+proxy).Run() != nil {
		how := fmt.Sprintf("%s is not installed; install it with apt-get install %[1]s to run this test", proxy)
		need.Missing(u.T, "%s", how)
	}
	files, err := os.ReadDir("../../deploy/agent")
	u.Must(err)
	for _, file := range files {
		if strings.HasPrefix(file.Name(), proxy) {
			text, err := os.ReadFile("../../deploy/agent/" + file.Name())
			u.Must(err)
			u.Write(file.Name(), string(text))
		}
	}
	ports, err := procs.FreePorts(1)
	u.Must(err)
	address := "127.0.0.1:" + strconv.Itoa(ports[0])
	u.Env = append(u.Env, "LISTEN="+address)
	u.Cleanup(func() { // after the agent has been killed
		if pid, err := strconv.Atoi(strings.TrimSpace(u.Read("run/" + proxy + ".pid"))); err == nil && pid > 1 {
			u.Must(syscall.Kill(pid, syscall.SIGTERM))
			u.until("the proxy to exit", func() bool { return !running(pid) })
		}
	})
	return "http://" + address
}

func (u *user) serve(body string) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
	u.Cleanup(s.Close)
	return s
}

func port(s *httptest.Server) int {
	return int(netip.MustParseAddrPort(s.Listener.Addr().String()).Port())
}

// register starts an instance of web that responds with its ID.
func (u *user) register(id string) {
	u.expect(0, "", "service", "register", "web", "--id", id, "--address", "127.0.0.1", "--port", strconv.Itoa(port(u.serve(id))))
}

// served waits until a series of requests gets exactly these responses: bodies, or the codes of errors.
func (u *user) served(url string, want ...string) {
	u.Helper()
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	u.until(fmt.Sprint("responses from ", want), func() bool {
		got := map[string]bool{}
		for range 10 {
			r, err := c.Get(url)
			if err != nil {
				return false
			}
			body, _ := io.ReadAll(r.Body) // a truncated body matches nothing
			if r.Body.Close(); r.StatusCode != http.StatusOK {
				body = []byte(strconv.Itoa(r.StatusCode))
			}
			got[string(body)] = true
		}
		return slices.Equal(slices.Sorted(maps.Keys(got)), want)
	})
}
