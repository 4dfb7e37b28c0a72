package soak

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"supercluster/chaos/fleet"
	"supercluster/chaos/lan"
	"supercluster/chaos/wan"
	"supercluster/test/testutil/procs"
)

var (
	regionNames = []string{"dc1", "dc2", "dc3"}
	regionSizes = []int{3, 3, 1}
	tenantNames = []string{"default", "shop"}
	// calm is the network between regions without a fault.
	calm = wan.Line{Delay: 10 * time.Millisecond}
)

// world is the processes and networks of a run. All of them are on loopback.
type world struct {
	binary, envoy string

	dir      string      // certificates, keys and tokens
	trust    *tls.Config // verifies the servers
	operator *tls.Config // also presents the operator's certificate
	web      *http.Client
	wan      *wan.WAN
	fleet    *fleet.Fleet
	regions  []*region
	traces   *collector
	idlePort uint32 // a claimed port on which nothing listens, for instances that have no callers
	programs []*program
	// The programs that faults may kill.
	backends, proxies []*program
	cleanups          []func()
}

// program is a process other than a server.
type program struct {
	*procs.Process
	launch  func() (*procs.Process, error)
	metrics string // the URL of its Go metrics, if it has any
	admin   string // the address at which it serves Go profiles, if it does
	steady  bool   // it is never killed, so its resources are measured
}

func (w *world) onClose(f func()) { w.cleanups = append(w.cleanups, f) }

func (w *world) close() {
	for _, f := range slices.Backward(w.cleanups) {
		f()
	}
}

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

func (w *world) write(name, content string) error {
	return os.WriteFile(w.path(name), []byte(content), 0o600)
}

// command runs the CLI and returns its output.
func (w *world) command(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, w.binary, args...)
	cmd.Dir = w.dir
	return procs.Output(cmd)
}

// start starts the regions, joins them, and gives each its tenants and tokens.
func (w *world) start(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	if err := w.makeKeys(ctx); err != nil {
		return err
	}
	ports, err := procs.FreePorts(1)
	if err != nil {
		return err
	}
	w.idlePort = uint32(ports[0])
	if w.traces, err = w.startCollector(ctx); err != nil {
		return err
	}
	if w.wan, err = wan.NewProxy(regionNames...); err != nil {
		return err
	}
	w.onClose(w.wan.Close)
	var sites []fleet.Site
	for i, name := range regionNames {
		w.wan.Both(name, regionNames[(i+1)%len(regionNames)], calm)
		network := lan.New(lan.Config{
			Listen: func() (net.Listener, error) { return listen(ctx) },
			Dial: func(ctx context.Context, address string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", address)
			},
		})
		w.onClose(network.Close)
		w.regions = append(w.regions, &region{world: w, index: i, lan: network})
		sites = append(sites, fleet.Site{Name: name, Nodes: regionSizes[i], Etcd: true, Reach: network.Reach, Adjust: w.configure})
	}
	if w.fleet, err = fleet.StartSites(ctx, w.wan, w.binary, sites); err != nil {
		return err
	}
	w.onClose(w.fleet.Close)
	if err := w.fleet.Join(ctx); err != nil {
		return err
	}
	for i, r := range w.regions {
		r.Region = w.fleet.Regions[i]
		if err := r.prepare(ctx); err != nil {
			return fmt.Errorf("%s: %w", r.Name, err)
		}
	}
	if err := w.makeMembers(ctx); err != nil {
		return err
	}
	return w.fleet.Share(ctx, tenantNames[1])
}

// makeMembers makes the regions members for the first tenant, since only members follow each other's drains.
// The second tenant is linked by hand, so its forwarded writes depend on bindings.
func (w *world) makeMembers(ctx context.Context) error {
	for _, r := range w.regions[1:] {
		if err := eventually(ctx, func(ctx context.Context) error { // a region may still be starting
			invitation, err := w.regions[0].command(ctx, "federation", "invite", "--share", tenantNames[0])
			if err := errors.Join(err, w.write("invitation", invitation)); err != nil {
				return err
			}
			_, err = r.command(ctx, "federation", "join", w.path("invitation"))
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) configure(p *procs.Place) {
	p.TLS, p.Vault = w.operator, true
	p.Settings = map[string]any{
		"tls":        map[string]string{"cert": w.path("node.pem"), "key": w.path("node.key"), "client-ca": w.path("ca.pem")},
		"operators":  []string{"ops", "ops@dc1", "ops@dc2", "ops@dc3"},
		"proxies":    []string{"edge=default"},
		"secrets":    map[string]string{"key": w.path(p.Name + ".key")},
		"mesh":       map[string]string{"leaf-ttl": "4m"}, // so that certificates are renewed during a run
		"dns":        map[string]bool{"consul": true},
		"otlp":       map[string]string{"endpoint": "http://" + w.traces.address, "sample": "0.1"},
		"federation": map[string]bool{"host-group": true},
		"log":        map[string]string{"level": "info"},
	}
}

func (w *world) makeKeys(ctx context.Context) (err error) {
	if w.dir, err = os.MkdirTemp("", "supercluster-soak-keys-"); err != nil {
		return err
	}
	w.onClose(func() { _ = os.RemoveAll(w.dir) })
	for _, args := range []string{"ca", "issue node --host 127.0.0.1", "issue ops", "issue edge"} {
		if _, err := w.command(ctx, strings.Fields("tls "+args+" --out .")...); err != nil {
			return err
		}
	}
	for _, name := range regionNames {
		if err := w.write(name+".key", randomKey()); err != nil {
			return err
		}
	}
	ca, err := os.ReadFile(w.path("ca.pem"))
	if err != nil {
		return err
	}
	ops, err := tls.LoadX509KeyPair(w.path("ops.pem"), w.path("ops.key"))
	if err != nil {
		return err
	}
	w.trust = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1", MinVersion: tls.VersionTLS13}
	w.trust.RootCAs.AppendCertsFromPEM(ca)
	w.operator = w.trust.Clone()
	w.operator.Certificates = []tls.Certificate{ops}
	// Few idle connections, so that their number does not look like a leak in the servers.
	w.web = &http.Client{Transport: &http.Transport{TLSClientConfig: w.trust.Clone(), MaxIdleConnsPerHost: 4, IdleConnTimeout: 10 * time.Second}}
	w.onClose(w.web.CloseIdleConnections)
	return nil
}

// randomKey returns 32 random bytes in base64.
func randomKey() string {
	return base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text())[:32])
}

// listen opens a claimed port on loopback.
func listen(ctx context.Context) (net.Listener, error) {
	addresses, err := freeAddresses(1)
	if err != nil {
		return nil, err
	}
	return new(net.ListenConfig).Listen(ctx, "tcp", addresses[0])
}

func freeAddresses(n int) (addresses []string, err error) {
	ports, err := procs.FreePorts(n)
	for _, port := range ports {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", port))
	}
	return addresses, err
}

func portOf(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }

// serve runs an HTTP server in this process, and returns its address.
func (w *world) serve(ctx context.Context, handler http.HandlerFunc) (string, error) {
	listener, err := listen(ctx)
	if err != nil {
		return "", err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	w.onClose(func() { _ = server.Close() })
	return listener.Addr().String(), nil
}

// launch starts a program.
func (w *world) launch(p *program) (_ *program, err error) {
	if p.Process, err = p.launch(); err == nil {
		w.programs = append(w.programs, p)
	}
	return p, err
}

// launchSteady starts a command of the CLI that no fault kills.
func (w *world) launchSteady(name, metrics string, args ...string) error {
	_, err := w.launch(&program{steady: true, metrics: metrics, launch: func() (*procs.Process, error) {
		return w.fleet.Group.Start(name, append([]string{w.binary}, args...)...)
	}})
	return err
}

func (w *world) logs() []string {
	if w.fleet == nil {
		return nil
	}
	paths, _ := filepath.Glob(filepath.Join(w.fleet.Group.Dir, "*.log")) // the pattern is valid
	return paths
}

// crashes describes the processes that have exited, and the logs of any process that contain a panic. No fault may be in effect.
func (w *world) crashes() (found []string) {
	if w.fleet == nil {
		return nil
	}
	var all []*procs.Process
	for _, r := range w.fleet.Regions {
		all = append(all, r.Servers...)
	}
	for _, p := range w.programs {
		all = append(all, p.Process)
	}
	for _, p := range all {
		if p.Exited() {
			found = append(found, fmt.Sprintf("%s exited (%v): %s", p.Name, p.Cmd.ProcessState, p.Tail()))
		}
	}
	for _, path := range w.logs() {
		text, _ := os.ReadFile(path) // keepLogs reports a log that cannot be read
		if line := panicIn(text); line != "" {
			found = append(found, filepath.Base(path)+": "+line)
		}
	}
	return found
}

// panicIn returns the first line of a log that reports a panic, recovered or not, or a fatal signal.
func panicIn(log []byte) string {
	for line := range bytes.Lines(log) {
		for _, sign := range []string{"panic", "fatal error:", "Caught Segmentation fault", "Caught Abort"} {
			if bytes.Contains(line, []byte(sign)) {
				return strings.TrimSpace(string(line))
			}
		}
	}
	return ""
}

func (w *world) keepLogs(out string) (err error) {
	for _, path := range w.logs() {
		text, readErr := os.ReadFile(path)
		err = errors.Join(err, readErr, os.WriteFile(filepath.Join(out, filepath.Base(path)), text, 0o600))
	}
	return err
}
