package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"text/template"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/internal/loadgen"
	"supercluster/test/testutil/procs"
)

//go:embed configs
var configTemplates embed.FS

const rpcHost = "rpc.example"

// proxyConfig is the input of the templates. Its numbers are ports.
type proxyConfig struct {
	Name, Dir, Peers, Certificate, Key, RPCHost string
	Hosts                                       []string
	Web                                         []int
	RPC, Plain, TLS, TCP, Admin                 int
	// Hop is a second TCP listener, to which the first forwards. With one pass, the load would cost more than the proxy.
	Hop int
	// HTTP3 also serves HTTP/3 on the port for TLS.
	HTTP3 bool
}

func (c proxyConfig) path(file string) string { return filepath.Join(c.Dir, file) }

// render writes each template to the file of the same name.
func (c proxyConfig) render(files ...string) error {
	templates, err := template.ParseFS(configTemplates, "configs/*")
	if err := errors.Join(err, os.MkdirAll(c.Dir, 0o750)); err != nil {
		return err
	}
	for _, file := range files {
		var text strings.Builder
		if err := errors.Join(templates.ExecuteTemplate(&text, file, c), os.WriteFile(c.path(file), []byte(text.String()), 0o600)); err != nil {
			return err
		}
	}
	return nil
}

func localAddress(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// proxyRig is a region, its routes and their backends, all on the core for the load.
type proxyRig struct {
	routeTable
	cores  loadgen.Cores
	shared proxyConfig
}

// withProxyRig calls use with a rig that has one HTTP route.
func withProxyRig(ctx context.Context, opt options, cores loadgen.Cores, use func(*proxyRig) error) error {
	s, stop, err := newProxySetup(opt)
	if err != nil {
		return err
	}
	defer stop()
	region, err := s.group.StartRegion(ctx, opt.binary, 1)
	if err != nil {
		return err
	}
	conns, err := procs.Dial(region.Leader, 1)
	if err != nil {
		return err
	}
	defer func() { _ = conns[0].Close() }()
	r := &proxyRig{cores: cores, routeTable: routeTable{proxySetup: s, server: region.Leader, registry: pb.NewRegistryServiceClient(conns[0]), size: 1}}
	rpc, err := r.startBackends(ctx)
	if err != nil {
		return err
	}
	return errors.Join(use(r), rpc.Close())
}

// startBackends starts NGINX on two ports, and the gRPC backend, whose listener it returns.
func (r *proxyRig) startBackends(ctx context.Context) (net.Listener, error) {
	ports, err := procs.FreePorts(3)
	if err != nil {
		return nil, err
	}
	r.shared = proxyConfig{
		Dir: filepath.Join(r.group.Dir, "backend"), Peers: r.opt.peers, Certificate: r.certificate, Key: r.key,
		RPCHost: rpcHost, Web: ports[:2], RPC: ports[2],
	}
	if _, err := r.write(r.group.Dir, largePath, strings.Repeat("x", largeBody)); err != nil {
		return nil, err
	}
	command, err := r.nginxWith(r.shared, "backend.conf")
	if err != nil {
		return nil, err
	}
	backend, err := r.group.Start("backend", command...)
	if err != nil {
		return nil, err
	}
	if err := plainTarget(backend, ports[0]).await(ctx, backend.Name); err != nil {
		return nil, err
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", localAddress(r.shared.RPC))
	if err != nil {
		return nil, err
	}
	go acceptAll(l, func(conn net.Conn) {
		_ = loadgen.ServeGRPC(conn) // the load generator reports failed calls
		_ = conn.Close()
	})
	return l, nil
}

// inheritFileLimit gives child processes the highest limit on open files, and returns it. Go raises only its own.
func inheritFileLimit() (uint64, error) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0, err
	}
	limit.Cur = limit.Max
	return limit.Max, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
}

// proxyKind is a program that is compared.
type proxyKind struct {
	name string
	xds  bool // it follows the routes of the region
	// configure writes its configuration and returns its command.
	configure func(context.Context, proxyConfig) ([]string, error)
}

// kinds returns the built-in proxy, followed by the selected baselines.
func (r *proxyRig) kinds() []proxyKind {
	kinds := []proxyKind{{"built-in", true, r.builtinCommand}}
	for _, k := range []proxyKind{
		{"HAProxy", false, r.haproxyCommand}, {"Envoy", true, r.envoyCommand}, {"NGINX", false, r.nginxCommand}, {"Traefik", false, r.traefikCommand},
	} {
		if r.opt.proxies.has(strings.ToLower(k.name)) {
			kinds = append(kinds, k)
		}
	}
	if r.opt.baseline != "" {
		kinds = append(kinds, proxyKind{"baseline", true, r.baselineCommand})
	}
	return kinds
}

func (r *proxyRig) apply(ctx context.Context, c proxyConfig) error {
	if err := c.render("documents.yaml"); err != nil {
		return err
	}
	_, err := r.command(ctx, r.server, "", "apply", "-f", c.path("documents.yaml"))
	return err
}

func (r *proxyRig) proxyRun(c proxyConfig, flags ...string) []string {
	return append([]string{r.opt.binary, "proxy", "run", c.Name, "--gateway", c.Name, "--admin", localAddress(c.Admin)}, flags...)
}

func (r *proxyRig) builtinCommand(ctx context.Context, c proxyConfig) ([]string, error) {
	return r.proxyRun(c, "--engine", "builtin", "--server", r.server), r.apply(ctx, c)
}

// baselineCommand runs the built-in proxy of an earlier build, with the current server.
func (r *proxyRig) baselineCommand(ctx context.Context, c proxyConfig) ([]string, error) {
	command, err := r.builtinCommand(ctx, c)
	program, pathErr := filepath.Abs(r.opt.baseline)
	command[0] = program
	return command, errors.Join(err, pathErr)
}

func (r *proxyRig) fileCommand(_ context.Context, c proxyConfig) ([]string, error) {
	return r.proxyRun(c, "-f", c.path("documents.yaml")), c.render("documents.yaml")
}

func (r *proxyRig) envoyCommand(ctx context.Context, c proxyConfig) ([]string, error) {
	if err := r.apply(ctx, c); err != nil {
		return nil, err
	}
	bootstrap, err := r.command(ctx, r.server, "", "proxy", "bootstrap", c.Name, "--gateway", c.Name)
	if err != nil {
		return nil, err
	}
	path, err := r.write(c.Dir, "envoy.yaml", bootstrap)
	return []string{r.envoy, "-c", path, "--disable-hot-restart", "--log-level", "warn", "--concurrency", "1"}, err
}

func (r *proxyRig) haproxyCommand(_ context.Context, c proxyConfig) ([]string, error) {
	program, err := r.packaged("haproxy")
	// HAProxy derives the name of the key from that of the certificate.
	err = errors.Join(err, c.render("haproxy.cfg", "hosts.map"), os.Symlink(c.Certificate, c.path("site")), os.Symlink(c.Key, c.path("site.key")))
	return []string{r.haproxyLibraries(), program, "-db", "-f", c.path("haproxy.cfg")}, err
}

func (r *proxyRig) nginxCommand(_ context.Context, c proxyConfig) ([]string, error) {
	return r.nginxWith(c, "nginx.conf")
}

func (r *proxyRig) nginxWith(c proxyConfig, file string) ([]string, error) {
	program, err := r.packaged("nginx")
	return []string{program, "-p", c.Dir, "-c", c.path(file)}, errors.Join(err, c.render(file))
}

func (r *proxyRig) traefikCommand(_ context.Context, c proxyConfig) ([]string, error) {
	program := filepath.Join(r.opt.peers, "traefik")
	if _, err := os.Stat(program); err != nil {
		return nil, fmt.Errorf("%w: run `tools/proxies.sh traefik`, or omit it with -proxies", err)
	}
	return []string{program, "--configFile", c.path("traefik.yaml")}, c.render("traefik.yaml", "routers.yaml")
}

// pinnedProxy is a running proxy on the core for proxies.
type pinnedProxy struct {
	proxyKind
	config  proxyConfig
	process *procs.Process
	started time.Duration // until its first response from a backend
}

// start starts a proxy with the current routes, and waits until it serves them.
func (r *proxyRig) start(ctx context.Context, kind proxyKind) (pinnedProxy, error) {
	ports, err := procs.FreePorts(5)
	if err != nil {
		return pinnedProxy{}, err
	}
	c := r.shared
	c.Plain, c.TLS, c.TCP, c.Hop, c.Admin = ports[0], ports[1], ports[2], ports[3], ports[4]
	c.Name, c.Hosts = fmt.Sprint("edge-", c.Plain), routeHosts(r.size)
	c.Dir = filepath.Join(r.group.Dir, c.Name)
	command, err := kind.configure(ctx, c)
	if err != nil {
		return pinnedProxy{}, err
	}
	began := time.Now()
	process, err := r.group.Start(kind.name, slices.Concat(r.pinned(c.Dir), command)...)
	if err != nil {
		return pinnedProxy{}, err
	}
	err = plainTarget(process, c.Plain).await(ctx, kind.name)
	return pinnedProxy{kind, c, process, time.Since(began)}, err
}

// pinned starts a command on the core for proxies. Those that are written in Go run with their own defaults for the runtime.
func (r *proxyRig) pinned(tempDir string) []string {
	return []string{"taskset", "-c", r.cores.Proxy, "env", "-u", "GOGC", "-u", "GOMAXPROCS", "-u", "GOMEMLIMIT", "TMPDIR=" + tempDir}
}

// with calls use with a new proxy of each kind.
func (r *proxyRig) with(ctx context.Context, kinds []proxyKind, use func([]pinnedProxy) error) error {
	var proxies []pinnedProxy
	for _, kind := range kinds {
		p, err := r.start(ctx, kind)
		if err != nil {
			return err
		}
		defer p.kill()
		proxies = append(proxies, p)
	}
	return use(proxies)
}

// kill stops the proxy without a drain. If that fails, closing the group tries again.
func (p pinnedProxy) kill() { _ = p.process.Kill() }

func (p pinnedProxy) failed(row string, err error) error {
	return fmt.Errorf("%s through %s: %w\n%s", row, p.name, err, p.process.Tail())
}
