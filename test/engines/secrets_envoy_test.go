package engines

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

// rotations are the ways in which tools renew a certificate in a folder. The first call makes it.
var rotations = map[string]func(dir string, n int, c tls.Certificate){
	"moved files": func(dir string, n int, c tls.Certificate) {
		testca.Write(filepath.Join(dir, "new"), c)
		rename(filepath.Join(dir, "new.key"), filepath.Join(dir, "tls.key"))
		rename(filepath.Join(dir, "new.pem"), filepath.Join(dir, "tls.pem"))
	},
	"Kubernetes": func(dir string, n int, c tls.Certificate) { // the link to the folder is replaced
		version := fmt.Sprintf("..v%d", n)
		mkdir(filepath.Join(dir, version))
		testca.Write(filepath.Join(dir, version, "tls"), c)
		link(version, filepath.Join(dir, "..data_tmp"))
		rename(filepath.Join(dir, "..data_tmp"), filepath.Join(dir, "..data"))
		if n == 0 {
			link("..data/tls.pem", filepath.Join(dir, "tls.pem"))
			link("..data/tls.key", filepath.Join(dir, "tls.key"))
		}
	},
	"certbot": func(dir string, n int, c tls.Certificate) { // each link is deleted and made again
		testca.Write(filepath.Join(dir, fmt.Sprint("archive", n)), c)
		for _, end := range []string{".pem", ".key"} {
			_ = os.Remove(filepath.Join(dir, "tls"+end))
			link(fmt.Sprint("archive", n, end), filepath.Join(dir, "tls"+end))
		}
	},
}

func mkdir(path string)      { check(os.Mkdir(path, 0o700)) }
func rename(from, to string) { check(os.Rename(from, to)) }
func link(target, at string) { check(os.Symlink(target, at)) }

func TestEnvoy_RenewedCertificates(t *testing.T) {
	envoyBinary(t)
	for name, rotate := range rotations {
		t.Run(name, func(t *testing.T) {
			r, ca, dir := newRegistry(t), testca.New(), t.TempDir()
			r.Register(t, "web", runBackend(t, "web").Port)
			r.Routing(t, "web", &pb.Route{Hosts: []string{"*"}, Service: "web"})
			current := ca.Issue(testca.Names("shop.example"))
			rotate(dir, 0, current)
			port := freePort(t)
			r.Gateway(t, &pb.GatewayListener{
				Name: "https", Port: uint32(port), Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, Address: "127.0.0.1",
				Certificates: []*pb.ServedCertificate{{Certificate: filepath.Join(dir, "tls.pem"), Key: filepath.Join(dir, "tls.key")}},
			})
			s := start(t, r, func(c *xds.Config) {
				if name == "certbot" && onEnvoy(t) { // the built-in proxy notices it without the server
					c.Limits.Reread = 200 * time.Millisecond
				}
			})
			runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
			fresh, kept := gatewayClient(ca.Pool()), gatewayClient(ca.Pool())
			kept.Transport.(*http.Transport).DisableKeepAlives = false
			defer kept.CloseIdleConnections()
			serial := func(c *http.Client) (string, error) {
				res, body, err := fetch(c, "https://HOST/", "shop.example", port)
				if err != nil || body != "web /" {
					return "", fmt.Errorf("%q %w", body, err)
				}
				return res.TLS.PeerCertificates[0].SerialNumber.String(), nil
			}
			wait.For(t, patience, "the first answer", func() bool { got, _ := serial(fresh); return got == current.Leaf.SerialNumber.String() })
			first, err := serial(kept)
			if err != nil {
				t.Fatal(err)
			}
			var failed atomic.Value
			stop, done := make(chan struct{}), make(chan struct{})
			go func() {
				defer close(done)
				c := gatewayClient(ca.Pool())
				for {
					select {
					case <-stop:
						return
					default:
					}
					if _, err := serial(c); err != nil {
						failed.Store(err)
					}
				}
			}()
			for n := range 3 {
				current = ca.Issue(testca.Names("shop.example"))
				rotate(dir, n+1, current)
				wait.For(t, patience, "the renewed certificate", func() bool { got, _ := serial(fresh); return got == current.Leaf.SerialNumber.String() })
			}
			close(stop)
			<-done
			if err := failed.Load(); err != nil {
				t.Errorf("a request failed: %v", err)
			}
			if got, err := serial(kept); got != first {
				t.Errorf("an open connection was replaced: %v", err)
			}
			requireNoNacks(t, s)
		})
	}
}

func TestEnvoy_MissingCertificate(t *testing.T) {
	envoyBinary(t)
	r, ca, dir := newRegistry(t), testca.New(), t.TempDir()
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Routing(t, "web", &pb.Route{Hosts: []string{"*"}, Service: "web"})
	var listeners []*pb.GatewayListener
	certificate := func(name string) *pb.ServedCertificate {
		return &pb.ServedCertificate{Certificate: filepath.Join(dir, name+".pem"), Key: filepath.Join(dir, name+".key")}
	}
	listen := func(name string, certificates ...*pb.ServedCertificate) int {
		l := &pb.GatewayListener{Name: name, Port: uint32(freePort(t)), Address: "127.0.0.1", Certificates: certificates, Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS}
		listeners = append(listeners, l)
		return int(l.GetPort())
	}
	var good []*pb.ServedCertificate
	for n := range 20 {
		name := fmt.Sprintf("host%d.example", n)
		testca.Write(filepath.Join(dir, name), ca.Issue(testca.Names(name)))
		good = append(good, certificate(name))
	}
	missing := listen("a-missing", certificate("late.example"))
	mixed := listen("b-mixed", append([]*pb.ServedCertificate{certificate("late.example")}, good...)...)
	r.Gateway(t, listeners...)
	s := start(t, r, func(c *xds.Config) { c.Limits.Retry = 200 * time.Millisecond })
	began := time.Now()
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	client := gatewayClient(ca.Pool())
	works := func(port int, host string) func() bool {
		return func() bool {
			_, body, err := fetch(client, "https://HOST/", host, port)
			return err == nil && body == "web /"
		}
	}
	for n := range good {
		wait.For(t, patience, "the other certificates", works(mixed, fmt.Sprintf("host%d.example", n)))
	}
	t.Logf("ready after %s", time.Since(began))
	status := func() string {
		for _, p := range s.Proxies() {
			for _, pt := range p.GetTypes() {
				if pt.GetType() == "secret" {
					return pt.GetNack()
				}
			}
		}
		return ""
	}
	wait.For(t, patience, "the reason", func() bool { return strings.Contains(status(), "late.example.") })
	t.Log(status())
	if works(missing, "late.example")() {
		t.Error("a listener without a certificate answers")
	}
	testca.Write(filepath.Join(dir, "late.example"), ca.Issue(testca.Names("late.example")))
	wait.For(t, patience, "the late certificate", works(missing, "late.example"))
	wait.For(t, patience, "the late certificate beside others", works(mixed, "late.example"))
	wait.For(t, patience, "no reason", func() bool { return status() == "" })
}
