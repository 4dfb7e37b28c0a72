//go:build integration

package consul_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"codeberg.org/miekg/dns"
	"go.opentelemetry.io/otel/metric/noop"

	"supercluster/agent"
	agentconsul "supercluster/agent/consul"
	"supercluster/agent/consul/upstream"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testdns"
	"supercluster/test/testutil/wait"
)

// localAgent is an agent in this process. Its client sends requests to the agent, and server to the server.
type localAgent struct {
	*client
	server   *client
	settings agent.Consul
	options  agentconsul.Options
	dns      string
	// link is between the agent and the server. It counts the agent's requests, and its writes to the catalog.
	link                      *httptest.Server
	cut                       atomic.Bool
	requests, writes, compare atomic.Int64
	// hung makes the link hold back all responses. loseNext makes it lose the next one.
	hung, loseNext atomic.Bool
	// stop returns the result of Run.
	stop func() error
}

func newLocalAgent(t *testing.T, server *client) *localAgent {
	a := &localAgent{server: server}
	target, err := url.Parse(server.url)
	server.must(err)
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }, Transport: server.http.Transport,
		ModifyResponse: func(res *http.Response) error {
			if a.hung.Load() {
				<-res.Request.Context().Done()
			}
			if a.loseNext.Swap(false) {
				return http.ErrAbortHandler
			}
			return res.Request.Context().Err()
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
	a.link = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.requests.Add(1); a.cut.Load() {
			panic(http.ErrAbortHandler)
		}
		if strings.HasSuffix(r.URL.Path, "register") {
			a.writes.Add(1)
		} else if strings.HasPrefix(r.URL.Path, "/v1/catalog/node/") {
			a.compare.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(a.link.Close)
	a.settings = agent.Consul{
		Node: "host-1", Advertise: "127.0.0.7", DataDir: t.TempDir(), ConfigDirs: []string{t.TempDir()}, NodeTTL: time.Minute,
		HTTP: "127.0.0.1:0", DNS: agentconsul.Off, HTTPServers: []string{a.link.Listener.Addr().String()},
	}
	a.options = agentconsul.Options{
		Load: func() (agent.Consul, error) { return a.settings, nil }, Servers: upstream.Config{UserAgent: "test"},
		Namespace: server.namespace, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
	}
	a.options.Metrics, err = agentconsul.NewMetrics(noop.Meter{})
	server.must(err)
	return a
}

func (a *localAgent) withDNS() *localAgent {
	ports, err := procs.FreePorts(1)
	a.server.must(err)
	a.settings.DNS = "127.0.0.1:" + strconv.Itoa(ports[0])
	return a
}

func (a *localAgent) file(name, text string) *localAgent {
	a.server.must(os.WriteFile(filepath.Join(a.settings.ConfigDirs[0], name), []byte(text), 0o600))
	return a
}

// run returns once the agent serves requests, or with the error that ends it before that.
func (a *localAgent) run() error {
	opened, err := agentconsul.Open(a.server.t.Context(), a.options)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	ready, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		defer opened.Close()
		err = opened.Run(ctx, nil, func() { close(ready) })
	}()
	stop := sync.OnceValue(func() error { cancel(); <-done; return err })
	a.server.t.Cleanup(func() { _ = stop() })
	a.client = &client{t: a.server.t, testServer: &testServer{url: "http://" + opened.HTTPAddress(), http: a.server.http}}
	a.stop, a.dns = stop, opened.DNSAddress()
	select {
	case <-ready:
		return nil
	case <-done:
		return err
	}
}

// started runs the agent, and waits until its node is registered.
func (a *localAgent) started() *localAgent {
	a.server.t.Helper()
	a.server.must(a.run())
	a.server.shows("/v1/health/node/"+a.settings.Node, "serfHealth")
	return a
}

// with returns a client of the agent that sends the token of another client.
func (a *localAgent) with(other *client) *client {
	c := *a.client
	c.token = other.token
	return &c
}

func (a *localAgent) disconnect() {
	a.cut.Store(true)
	a.link.CloseClientConnections()
}

// compared waits until a full comparison and its writes have run from start to end. The link counts the second
// read of each, so the first one counted can have started earlier, and the third shows that the second has ended.
func (a *localAgent) compared() {
	from := a.compare.Load()
	wait.For(a.t, patience, "the agent has compared its state", func() bool { return a.compare.Load() >= from+3 })
}

func (a *localAgent) resolve(network, name string, kind uint16) *dns.Msg {
	a.t.Helper()
	reply, err := testdns.Exchange(a.t.Context(), dns.NewMsg(name, kind), network, a.dns)
	a.must(err)
	return reply
}

// shows waits until the response to a GET contains a text.
func (c *client) shows(path, text string) {
	c.t.Helper()
	wait.For(c.t, patience, path+" has "+text, func() bool { return strings.Contains(c.do(http.MethodGet, path, nil).body, text) })
}

// omits requires that the response to a GET does not contain a text.
func (c *client) omits(path, text string) {
	c.t.Helper()
	if body := c.get(path).body; strings.Contains(body, text) {
		c.t.Fatalf("%s has %s: %s", path, text, body)
	}
}
