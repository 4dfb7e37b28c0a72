package demo

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"supercluster/chaos/load"
	"supercluster/test/testutil/procs"
)

// mesh is the third act: web in dc1 calls db, which has an instance in dc1 and one in dc2. All have sidecars.
type mesh struct {
	regions
	program  string // Envoy
	sidecars []*procs.Process
	// inbound is the sidecar port of db in dc1.
	inbound string
	// caller is the identity of web, as db in dc1 saw it.
	caller string
}

func (d *demo) thirdAct(ctx context.Context, envoy string) error {
	m := &mesh{regions: regions{demo: d, grpc: map[string]string{}}, program: envoy}
	defer m.stopSidecars()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for _, step := range []func(context.Context) error{m.join, m.encrypt, m.deny, m.failOver} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *mesh) join(ctx context.Context) error {
	m.say("26. Start new regions. Run db in dc1 and dc2, and web in dc1, each with a sidecar.")
	if err := m.start(ctx); err != nil {
		return err
	}
	ports, err := procs.FreePorts(5)
	if err != nil {
		return err
	}
	m.envoy, m.inbound = fmt.Sprint("127.0.0.1:", ports[4]), fmt.Sprint("127.0.0.1:", ports[2])
	for i, site := range sites[:2] {
		m.backends[i], m.echoes[i] = fmt.Sprint("127.0.0.1:", ports[i]), ""
		if err := m.startBackend(i); err != nil {
			return err
		}
		id := fmt.Sprint("db-", i+1)
		if _, err := m.in(ctx, site, "service", "register", "db", "--id", id, "--address", "127.0.0.1", "--port", fmt.Sprint(ports[i]),
			"--sidecar-port", fmt.Sprint(ports[2+i]), "--check", "http:/healthz", "--check-interval", interval.String(), "--check-fall", fmt.Sprint(fall)); err != nil {
			return err
		}
		if err := m.startSidecar(site, id, "--service", "db", "--instance", id); err != nil {
			return err
		}
	}
	if err := m.startSidecar("dc1", "web-1", "--service", "web", "--listen", m.envoy); err != nil {
		return err
	}
	m.server = m.grpc["dc1"]
	return procs.WaitUntil(ctx, "the sidecars", func(context.Context) bool {
		return !slices.ContainsFunc(m.sidecars, func(p *procs.Process) bool { return !strings.Contains(p.Tail(), " is ready: ") })
	}, m.sidecars...)
}

func (m *mesh) startSidecar(site, id string, flags ...string) error {
	args := append([]string{"proxy", "run", id}, flags...)
	m.say("  $ supercluster %s &", strings.Join(args, " "))
	p, err := m.group.Start(id, slices.Concat([]string{m.binary}, args, []string{"--server", m.grpc[site], "--envoy", m.program})...)
	if err == nil {
		m.sidecars = append(m.sidecars, p)
	}
	return err
}

// stopSidecars drains all sidecars at the same time.
func (m *mesh) stopSidecars() {
	for _, p := range m.sidecars {
		_ = p.Cmd.Process.Signal(syscall.SIGTERM) // it may have exited
	}
	for _, p := range m.sidecars {
		<-p.Ended()
	}
}

// reply is the response to a request for db. status is 0 if there was none.
type reply struct {
	status          int
	backend, caller string
}

func (m *mesh) call(ctx context.Context, address string) reply {
	status, body, _ := m.exchangeWith(ctx, address, "db", load.CallerPath)
	backend, certificate, _ := strings.Cut(body, " ")
	_, caller, _ := strings.Cut(certificate, "URI=")
	return reply{status, backend, caller}
}

// await calls db through the sidecar of web until a response has a status, and comes from backend if that is set.
func (m *mesh) await(ctx context.Context, status int, backend string) (last reply, err error) {
	err = procs.WaitUntil(ctx, "the call from web to db", func(ctx context.Context) bool {
		if r := m.call(ctx, m.envoy); ctx.Err() == nil {
			last = r
		}
		return last.status == status && (backend == "" || last.backend == backend)
	}, m.sidecars...)
	if err != nil {
		err = fmt.Errorf("%w; the last response was %+v", err, last)
	}
	return last, err
}

func (m *mesh) encrypt(ctx context.Context) error {
	m.say("27. Call db from web, then require mutual TLS.")
	r, err := m.await(ctx, http.StatusOK, m.backends[0])
	if err != nil {
		return err
	}
	m.caller = r.caller
	m.Check(strings.HasPrefix(r.caller, "spiffe://") && strings.HasSuffix(r.caller, "/service/web"), "db in dc1 sees the verified caller %s", r.caller)
	if err := m.apply(ctx, "kind: mesh\nname: db\ntarget: {kind: service, name: db}\nmtls: strict\n"); err != nil {
		return err
	}
	refused := func(ctx context.Context) bool { return m.call(ctx, m.inbound).status == 0 }
	if err := procs.WaitUntil(ctx, "strict mode", refused, m.sidecars...); err != nil {
		return err
	}
	m.Check(m.call(ctx, m.envoy).status == http.StatusOK, "the sidecar of db refuses plaintext, and still serves web")
	return nil
}

func (m *mesh) deny(ctx context.Context) error {
	m.say("28. Deny the call with an intention, then allow it.")
	const intention = "{kind: intention, name: web-db, source: web, destination: db, action: %s}"
	if err := m.apply(ctx, fmt.Sprintf(intention, "deny")); err != nil {
		return err
	}
	if _, err := m.await(ctx, http.StatusForbidden, ""); err != nil {
		return err
	}
	_, err := m.cli(ctx, "intention", "check", "web", "db")
	var exit *exec.ExitError
	m.Check(errors.As(err, &exit) && exit.ExitCode() == 3, "the call is rejected with 403, and the check exits with 3")
	if err := m.apply(ctx, fmt.Sprintf(intention, "allow")); err != nil {
		return err
	}
	r, err := m.await(ctx, http.StatusOK, "")
	m.Check(err == nil && r.caller == m.caller, "the call succeeds again")
	return err
}

func (m *mesh) failOver(ctx context.Context) error {
	m.say("29. Kill db in dc1 (kill -9).")
	from := time.Now()
	if err := m.running[0].Kill(); err != nil {
		return err
	}
	r, err := m.await(ctx, http.StatusOK, m.backends[1])
	if err != nil {
		return err
	}
	m.Check(r.caller == m.caller, "after %.1f s, db in dc2 sees the verified caller %s", time.Since(from).Seconds(), r.caller)
	return nil
}
