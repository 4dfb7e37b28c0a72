//go:build full && linux

package builtin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/netns"
	"supercluster/test/testutil/testacme"
	"supercluster/test/testutil/wait"
)

// isolated reports whether the test has a network namespace of its own. If not, it runs the test again in one.
func isolated(t *testing.T, ipv6 bool) bool {
	const marker = "SUPERCLUSTER_TEST_ISOLATED"
	if os.Getenv(marker) != "" {
		return true
	}
	need.Program(t, "apt-get install iproute2", "ip")
	need.Program(t, "apt-get install util-linux", "setpriv")
	network, err := netns.New()
	if errors.Is(err, os.ErrPermission) {
		need.Missing(t, "network namespaces require CAP_SYS_ADMIN: %v", err)
	}
	r := newRig(t)
	r.Must(err)
	defer network.Close()
	host, err := network.Add()
	r.Must(err)
	if !ipv6 {
		r.Must(host.Sysctl("ipv6/conf/all/disable_ipv6", "1"))
	}
	r.Must(host.Inside(func() error {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), marker+"=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w:\n%s", err, out)
		}
		return nil
	}))
	return false
}

// fourLines writes a site, and returns its CA and its command.
func (r *rig) fourLines() (*testacme.CA, string) {
	ca := testacme.Start(r, 80, false)
	r.Write("ca.pem", ca.PEM)
	r.Write("lb.yaml", fmt.Sprintf("kind: route\nname: shop\nhosts: [shop.example]\nto: [127.0.0.1:%d, 127.0.0.1:%d]\n",
		r.backend("a").port, r.backend("b").port))
	return ca, "proxy run -f lb.yaml --acme ops@example.org --acme-ca ca.pem --acme-directory " + ca.URL
}

// awaitSite follows the redirect from HTTP to HTTPS at an IP address, until a backend responds.
func (r *rig) awaitSite(ca *testacme.CA, ip, host, backend string) {
	r.Helper()
	secure := false
	transport := &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: ca.Roots},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			secure = port == "443"
			return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(ip, port))
		},
	}
	var got string
	if !wait.WithBackoff(patience, func() bool { got = fetch(transport, "http://"+host); return got == "200 "+backend }) || !secure {
		r.Fatalf("%s at %s: %s, want backend %s over HTTPS", host, ip, got, backend)
	}
}

func TestSite_InFourLines(t *testing.T) {
	if !isolated(t, true) {
		return
	}
	r := newRig(t)
	ca, command := r.fourLines()
	p := r.start(command)
	r.Prints(p, 0, "is ready")
	r.awaitSite(ca, "127.0.0.1", "shop.example", "a")
	r.awaitSite(ca, "::1", "shop.example", "b")
	text, err := os.ReadFile(r.Path("lb.yaml"))
	r.Must(err)
	edit := func(hosts string) { r.Write("lb.yaml", strings.Replace(string(text), "shop.example", hosts, 1)) }
	r.after(p, changed, func() { edit("shop.example, blog.example") })
	r.awaitSite(ca, "127.0.0.1", "blog.example", "a")
	r.after(p, "only through DNS", func() { edit("'*.example'") })

	next := r.start(command)
	r.Prints(next, 0, "is ready")
	r.Exits(p, 0)
	r.awaitSite(ca, "::1", "blog.example", "a")
	if orders := ca.Requests(testacme.NewOrder); orders != 2 {
		t.Errorf("%d orders for two hosts", orders)
	}
}

func TestSite_WithoutIPv6OrPorts(t *testing.T) {
	if !isolated(t, false) {
		return
	}
	r := newRig(t)
	ca, command := r.fourLines()
	for _, address := range []string{"0.0.0.0:80", "0.0.0.0:443"} {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp4", address)
		r.Must(err)
		r.run(command, 5, address+" is in use", "stop the program")
		r.Must(l.Close())
	}
	setpriv, err := exec.LookPath("setpriv")
	r.Must(err)
	env := r.Env
	r.Env = append(r.Env, setpriv, "--bounding-set=-net_bind_service", "--inh-caps=-all")
	r.run(command, 5, "no permission", "setcap")
	r.Env = env
	r.Prints(r.start(command), 0, "is ready")
	r.awaitSite(ca, "127.0.0.1", "shop.example", "a")
}
