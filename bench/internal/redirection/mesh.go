package redirection

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"supercluster/test/testutil/netns"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

const (
	proxyUID     = 1337
	startTimeout = 2 * time.Minute

	// prepareRegion writes the files of a server on the first host.
	prepareRegion = `chmod 755 .; umask 077; head -c 32 /dev/urandom | base64 > secrets.key
./supercluster tls ca; ./supercluster tls issue ops; ./supercluster tls issue n1 --host 10.0.0.1; chmod 644 ca.pem
./supercluster region init --name dc1 --out identity
echo '{region: dc1, node: n1, data-dir: data, members: {n1: "10.0.0.1:8501"}, listen: {grpc: "10.0.0.1:8502"}, operators: [ops],
tls: {cert: n1.pem, key: n1.key, client-ca: ca.pem}, identity: {dir: identity}, secrets: {key: secrets.key}}' > server.yaml`

	connect  = " --server 10.0.0.1:8502 --ca ca.pem "
	operator = "./supercluster" + connect + "--cert ops.pem --key ops.key "

	// frontend is the address at which the transparent side calls its service.
	frontend = "10.96.0.1"
	// documents takes a namespace, a protocol and the address of the instance.
	documents = `{kind: namespace, name: %[1]s}
---
{kind: service, namespace: %[1]s, name: db, protocol: %[2]s}
---
{kind: instance, namespace: %[1]s, service: db, id: db, address: %[3]s, port: 8080, sidecar_port: 21000}
---
{kind: mesh, namespace: %[1]s, name: db, target: {kind: service, name: db}, mtls: strict, default_action: deny}
---
{kind: intention, namespace: %[1]s, name: web-db, source: web, destination: db, action: allow}`
)

// mesh is a server and two sides. On each side, web calls db, which is strict.
type mesh struct {
	opt     Options
	job     Job
	network *netns.Network
	group   *procs.Group
	server  *netns.Host
	running []*procs.Process
	cleanup []func()
}

func (m *mesh) close() {
	for _, fn := range slices.Backward(m.cleanup) {
		fn()
	}
}

// start returns the clients of the transparent side and of the baseline.
func (m *mesh) start(ctx context.Context) (sides [2]clients, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := m.startServer(ctx); err != nil {
		return sides, err
	}
	if sides[0], err = m.startSide(ctx, "redirected", true); err == nil {
		sides[1], err = m.startSide(ctx, "explicit", false)
	}
	return sides, err
}

func (m *mesh) startServer(ctx context.Context) (err error) {
	if m.network, err = netns.New(); err != nil {
		return err
	}
	m.cleanup = append(m.cleanup, m.network.Close)
	if m.group, err = procs.NewGroup(); err != nil {
		return err
	}
	m.cleanup = append(m.cleanup, m.group.Close)
	if m.server, err = m.network.Add(); err != nil {
		return err
	}
	for name, path := range map[string]string{"supercluster": m.opt.Binary, "envoy": m.opt.Envoy} {
		if err := netns.ShareProgram(path, filepath.Join(m.group.Dir, name)); err != nil {
			return err
		}
	}
	if err := m.sh(ctx, m.server, fmt.Sprintf("%s; install -d -o %d tmp", prepareRegion, proxyUID)); err != nil {
		return err
	}
	return m.background(m.server, "server", "./supercluster", "server", "--config", "server.yaml", "--bootstrap")
}

func (m *mesh) startSide(ctx context.Context, namespace string, transparent bool) (all clients, err error) {
	web, errWeb := m.network.Add()
	db, errDB := m.network.Add()
	if err := errors.Join(errWeb, errDB); err != nil {
		return nil, err
	}
	l, err := db.Listen(":8080")
	if err != nil {
		return nil, err
	}
	m.cleanup = append(m.cleanup, func() { _ = l.Close() })
	go m.opt.Serve(l)

	resources := fmt.Sprintf(documents, namespace, m.job.protocol, db.IP4)
	address, webFlags, dbFlags := "127.0.0.1:10000", "--listen 127.0.0.1:10000", "--instance db"
	if transparent {
		address, webFlags, dbFlags = frontend+":80", "--transparent", "--instance db --transparent"
		resources += fmt.Sprintf("\n---\n{kind: frontend, namespace: %s, name: db, addresses: [%s], ports: [{port: 80}]}", namespace, frontend)
	} else if m.job.protocol == "tcp" {
		webFlags = "--upstream db=10000"
	}
	if err := m.await(ctx, func() error { return m.sh(ctx, m.server, "echo '"+resources+"' | "+operator+"apply -f -") }); err != nil {
		return nil, err
	}
	if err := errors.Join(m.startSidecar(ctx, db, namespace, "db", dbFlags), m.startSidecar(ctx, web, namespace, "web", webFlags)); err != nil {
		return nil, err
	}
	if err := m.await(ctx, func() error { return m.once(web, address) }); err != nil {
		return nil, err
	}
	if m.once(m.server, db.IP4+":21000") == nil || transparent && m.once(m.server, db.IP4+":8080") == nil {
		return nil, fmt.Errorf("the %s side accepts plaintext", namespace)
	}
	for range m.opt.Clients {
		ask, stop := m.opt.Client(web.Dial, address, "db", m.job.Fresh)
		all, m.cleanup = append(all, ask), append(m.cleanup, stop)
	}
	return all, nil
}

// startSidecar starts an Envoy with one thread.
func (m *mesh) startSidecar(ctx context.Context, h *netns.Host, namespace, service, flags string) error {
	id := namespace + "-" + service
	identity := fmt.Sprintf("%s -n %s --service %s", id, namespace, service)
	script := fmt.Sprintf("umask 077; %s token create %s > %[3]s.token; chown %[4]d %[3]s.token", operator, identity, id, proxyUID)
	if strings.Contains(flags, "--transparent") {
		script += fmt.Sprint("; ./supercluster proxy redirect --proxy-uid ", proxyUID)
	}
	if err := m.sh(ctx, h, script); err != nil {
		return err
	}
	run := fmt.Sprintf("./supercluster proxy run %s %s %s --token-file %s.token --envoy ./envoy -- --concurrency 1", identity, connect, flags, id)
	return m.background(h, id, netns.AsUser(proxyUID, strings.Fields(run)...)...)
}

func (m *mesh) once(from *netns.Host, address string) error {
	ask, stop := m.opt.Client(from.Dial, address, "db", true)
	defer stop()
	return ask()
}

// await repeats a step until it succeeds or a process exits.
func (m *mesh) await(ctx context.Context, step func() error) error {
	return wait.Poll(ctx, startTimeout, 100*time.Millisecond, func() error {
		for _, p := range m.running {
			if p.Exited() {
				return wait.Stop(fmt.Errorf("%s exited:\n%s", p.Name, p.Tail()))
			}
		}
		return step()
	})
}

// environment omits the contexts and credentials of the user.
func (m *mesh) environment() []string {
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + m.group.Dir, "TMPDIR=" + filepath.Join(m.group.Dir, "tmp")}
}

func (m *mesh) sh(ctx context.Context, h *netns.Host, script string) error {
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir, cmd.Env = m.group.Dir, m.environment()
	return h.Inside(func() error {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, out)
		}
		return nil
	})
}

func (m *mesh) background(h *netns.Host, name string, args ...string) error {
	return h.Inside(func() error {
		p, err := m.group.Start(name, slices.Concat([]string{"env", "-i"}, m.environment(), args)...)
		if err == nil {
			m.running, m.cleanup = append(m.running, p), append(m.cleanup, func() { _ = p.Kill() })
		}
		return err
	})
}
