package transparent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/region/record"
	"supercluster/test/shell"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/netns"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

const (
	// patience is long enough for a heavily loaded machine.
	patience = time.Minute
	proxyUID = 1337
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig is an isolated network. Its hosts share a working directory.
type rig struct {
	shell.Shell
	network *netns.Network
	engines engines
}

// newRig makes the test parallel, and returns a network without hosts.
func newRig(t *testing.T) *rig {
	t.Helper()
	t.Parallel()
	if os.Geteuid() != 0 {
		need.Missing(t, "network namespaces require root")
	}
	binary := need.Server(t)
	need.Program(t, "apt-get install iproute2", "ip")
	need.Program(t, "apt-get install util-linux", "setpriv")
	network, err := netns.New()
	if errors.Is(err, os.ErrPermission) {
		need.Missing(t, "network namespaces require CAP_SYS_ADMIN: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(network.Close)
	dir, err := os.MkdirTemp("/tmp", "transparent-") // the proxy's user may be unable to enter TMPDIR
	r := &rig{Shell: shell.New(t, &procs.Group{Dir: dir}, 2*patience), network: network, engines: engines{envoy, envoy}}
	r.Must(err)
	t.Cleanup(r.Group.Close)
	r.Must(os.Chmod(r.Group.Dir, 0o755))
	r.Must(netns.ShareProgram(binary, r.Path("supercluster")))
	r.Must(os.Mkdir(r.Path("tmp"), 0o700))
	r.Must(os.Chown(r.Path("tmp"), proxyUID, proxyUID))
	return r
}

// await waits until the result of get matches a regular expression, and returns it.
func (r *rig) await(pattern string, get func() string) (got string) {
	r.Helper()
	want := regexp.MustCompile(pattern)
	wait.WithBackoff(2*patience, func() bool { got = get(); return want.MatchString(got) })
	r.Want(pattern, got)
	return got
}

// host is a machine on the network.
type host struct {
	*netns.Host
	*rig
	// Shell runs programs on the host.
	shell.Shell
	// region is nil for a host that uses no server.
	region *region
}

// bareHost adds a host that uses no server.
func (r *rig) bareHost() *host {
	r.Helper()
	h, err := r.network.Add()
	r.Must(err)
	own := r.Shell
	own.Enter = h.Inside
	own.Env = slices.Concat(r.Env, []string{"PATH=" + r.Group.Dir + ":" + os.Getenv("PATH") + ":/usr/sbin", "TMPDIR=" + r.Path("tmp")})
	return &host{Host: h, rig: r, Shell: own}
}

// at4 and at6 return an address of the host with a port.
func (h *host) at4(port int) string { return net.JoinHostPort(h.IP4, fmt.Sprint(port)) }
func (h *host) at6(port int) string { return net.JoinHostPort(h.IP6, fmt.Sprint(port)) }

// try runs a shell script as root, and returns its output. If it fails, the output ends with "failed: exit status N".
func (h *host) try(format string, args ...any) string {
	out, err := h.Script(fmt.Sprintf(format, args...))
	if err != nil {
		out += "failed: " + err.Error()
	}
	return out
}

// sh runs a shell script that must succeed, and returns its output.
func (h *host) sh(format string, args ...any) string {
	h.Helper()
	script := fmt.Sprintf(format, args...)
	out, err := h.Script(script)
	if err != nil {
		h.Fatalf("on %s: %s\n%v\n%s", h.IP4, script, err, out)
	}
	return out
}

// start runs a program, and kills it when the test ends.
func (h *host) start(args ...string) (p *procs.Process) {
	h.Helper()
	p = h.Start(h.IP4, args...)
	h.Cleanup(func() { h.Must(p.Kill()) })
	return p
}

// region is a host with a server on the default ports. Its scripts run as an operator.
type region struct {
	*host
	server *procs.Process
}

const serverConfig = `{region: %[1]s, node: n1, data-dir: %[1]s-data, members: {n1: "%[2]s:8501"}, log: {level: warn},
listen: {raft: "%[2]s:8501", grpc: "%[2]s:8502", dns: "%[2]s:8600", federation: "%[2]s:8503", probe: "%[2]s:8504"},
tls: {cert: tls/%[1]s.pem, key: tls/%[1]s.key, client-ca: tls/ca.pem}, operators: [ops],
identity: {dir: %[1]s-identity}, secrets: {key: %[1]s.key}}`

// newRegion adds a host, and starts a region of one server on it.
func (r *rig) newRegion(name string) *region {
	r.Helper()
	if testing.Short() {
		r.Skip("SKIP: it takes several seconds: run it without -short")
	}
	g := &region{host: r.bareHost()}
	if _, err := os.Stat(r.Path("envoy")); err != nil {
		envoy := procs.FindEnvoy("", "../..")
		if envoy == "" {
			need.Missing(r.T, "Envoy is missing: run `tools/install.sh`")
		}
		r.Must(netns.ShareProgram(envoy, r.Path("envoy")))
		g.sh("supercluster tls ca --out tls; supercluster tls issue ops --out tls; install -m 644 tls/ca.pem ca.pem")
	}
	g.sh(`supercluster tls issue %[1]s --host %[2]s --out tls; supercluster region init --name %[1]s --out %[1]s-identity
		umask 077; head -c 32 /dev/urandom | base64 > %[1]s.key`, name, g.IP4)
	r.Write(name+".yaml", fmt.Sprintf(serverConfig, name, g.IP4))
	g.server = g.start("supercluster", "server", "--config", name+".yaml", "--bootstrap")
	g.use(g)
	g.Env = append(g.Env, "SUPERCLUSTER_CERT=tls/ops.pem", "SUPERCLUSTER_KEY=tls/ops.key")
	r.await(fmt.Sprintf(`"feature_level": *%d`, record.FeatureLevel), func() string { return g.try("supercluster status -o json") })
	return g
}

func (h *host) use(g *region) {
	h.region, h.Env = g, append(h.Env, "SUPERCLUSTER_SERVER="+g.at4(8502), "SUPERCLUSTER_CA="+h.Path("ca.pem"))
}

// newHost adds a host whose programs use the region's server. It has no credential.
func (g *region) newHost() *host {
	g.Helper()
	h := g.bareHost()
	h.use(g)
	return h
}

// apply writes documents.
func (g *region) apply(format string, args ...any) {
	g.Helper()
	g.sh("supercluster apply --timeout 1m -f - <<'END'\n%s\nEND", fmt.Sprintf(format, args...))
}

// join shares the default tenant with another region.
func (g *region) join(other *region) {
	g.Helper()
	other.sh("supercluster federation invite --timeout 1m --share default --out %s.invitation", g.IP4)
	g.sh("supercluster federation join --timeout 1m %s.invitation", g.IP4)
}

// resolve waits until the region's DNS server has an address for a name. The family is "ip4" or "ip6".
func (g *region) resolve(family, name string) string {
	g.Helper()
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return g.Dial(ctx, network, g.at4(8600))
	}}
	return g.await(`^[0-9a-f.:]+$`, func() string {
		found, err := resolver.LookupIP(g.Context(), family, name+".")
		if err != nil {
			return err.Error()
		}
		return found[0].String()
	})
}

// redirect installs the rules, with further flags of `proxy redirect`.
func (h *host) redirect(flags ...string) {
	h.Helper()
	h.sh("supercluster proxy redirect --proxy-uid %d %s", proxyUID, strings.Join(flags, " "))
}

// startProxy starts `proxy run ID --service SERVICE` as the proxy's user, with a new token for that service.
func (h *host) startProxy(id, service string, flags ...string) *procs.Process {
	h.Helper()
	scope := ""
	if i := slices.Index(flags, "-n"); i >= 0 {
		scope = "-n " + flags[i+1]
	}
	h.region.sh("umask 077; test -e %[1]s.token || supercluster token create %[1]s --timeout 1m --service %[2]s %[3]s > %[1]s.token; chown %[4]d %[1]s.token",
		id, service, scope, proxyUID)
	flags = h.engines.flags(service, flags)
	return h.start(append(netns.AsUser(proxyUID, "supercluster", "proxy", "run", id, "--timeout=1m", "--service", service, "--token-file", id+".token"), flags...)...)
}

// awaitReady waits until `proxy run` reports that its ports are open.
func (r *rig) awaitReady(p *procs.Process) {
	r.Helper()
	r.Prints(p, 0, " is ready")
}

// sidecar installs the rules, starts a transparent sidecar, and waits until it is ready.
func (h *host) sidecar(id, service string, flags ...string) *procs.Process {
	h.Helper()
	h.redirect()
	p := h.startProxy(id, service, append([]string{"--transparent"}, flags...)...)
	h.awaitReady(p)
	return p
}

// serve runs a server for HTTP/1.1 and HTTP/2 on an address such as ":8080", until it is closed or the test ends.
func (h *host) serve(address string, handler http.Handler) io.Closer {
	h.Helper()
	l, err := h.Listen(address)
	h.Must(err)
	s := &http.Server{Handler: handler, Protocols: &http.Protocols{}, ReadHeaderTimeout: patience}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = s.Serve(l) }()
	h.Cleanup(func() { _ = s.Close() })
	return s
}

// serveHTTP answers with "NAME from CALLER". The caller is the service of the client's certificate, or "nobody".
func (h *host) serveHTTP(address, name string) io.Closer {
	h.Helper()
	return h.serve(address, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		caller := "nobody"
		if _, id, ok := strings.Cut(req.Header.Get("X-Forwarded-Client-Cert"), "URI="); ok {
			caller = filepath.Base(id)
		}
		fmt.Fprint(w, name, " from ", caller)
	}))
}

// serveTCP runs a server that speaks first: it sends its name in a line, and then echoes.
func (h *host) serveTCP(address, name string) io.Closer {
	h.Helper()
	l, err := h.Listen(address)
	h.Must(err)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer conn.Close()
				defer context.AfterFunc(h.Context(), func() { _ = conn.Close() })()
				fmt.Fprintln(conn, name)
				_, _ = io.Copy(conn, conn)
			})
		}
	})
	h.Cleanup(func() { _ = l.Close(); running.Wait() })
	return l
}

// get returns a function that requests "IP:PORT[/PATH]" on a new connection, with pairs of header names and values.
// Its result is "STATUS BODY" or "failed: ERROR".
func (h *host) get(target string, headers ...string) func() string {
	client := &http.Client{Timeout: patience / 2, Transport: &http.Transport{DialContext: h.Dial, DisableKeepAlives: true}}
	return func() string {
		req, err := http.NewRequestWithContext(h.Context(), http.MethodGet, "http://"+target, nil)
		if err != nil {
			return "invalid: " + err.Error()
		}
		for pair := range slices.Chunk(headers, 2) {
			req.Header.Set(pair[0], pair[1])
		}
		req.Host = req.Header.Get("Host")
		res, err := client.Do(req)
		if err != nil {
			return "failed: " + err.Error()
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body) // a short body fails the comparison
		return fmt.Sprint(res.StatusCode, " ", string(body))
	}
}

// greeting returns a function that connects to serveTCP and sends nothing. Its result is the server's name or
// "failed: ERROR".
func (h *host) greeting(address string) func() string {
	return func() string {
		ctx, cancel := context.WithTimeout(h.Context(), patience/2)
		defer cancel()
		conn, err := h.Dial(ctx, "tcp", address)
		if err != nil {
			return "failed: " + err.Error()
		}
		defer conn.Close()
		return readWord(conn)
	}
}

// readWord returns the next line, which must be one word, or "failed: ERROR".
func readWord(conn net.Conn) (word string) {
	_ = conn.SetReadDeadline(time.Now().Add(patience / 2)) // if it fails, so does the read
	if _, err := fmt.Fscanln(conn, &word); err != nil {
		return "failed: " + err.Error()
	}
	return word
}
