package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"supercluster/bench/gate"
	"supercluster/bench/internal/redirection"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

const (
	meshHost = "db"
	// meshTarget is the share of the baseline's rate that two sidecars should reach.
	meshTarget = 0.95
	// meshRounds multiplies -rounds, because a difference of 5 % is within the noise of a few rounds.
	meshRounds = 3
	// redirectSlices divides each round, so that a disturbance affects both sides alike.
	redirectSlices = 20
)

func meshJobs(opt options) []trafficJob {
	jobs := []trafficJob{{"HTTP", proxyLoad{path: "/"}}, {"HTTP, 64 KB", proxyLoad{path: largePath}}}
	if opt.quick {
		return jobs[:1]
	}
	return jobs
}

// benchMesh measures requests from web to db through two sidecars, and through two Envoys that are
// configured by hand for the same job. Every Envoy has one thread.
func benchMesh(ctx context.Context, opt options) ([]measure.Row, error) {
	at, stop, err := newProxySetup(opt)
	if err != nil {
		return nil, err
	}
	defer stop()
	var pairs []runningProxy
	for _, start := range []func(context.Context, proxySetup) (runningProxy, error){startSidecars, startPlainSidecars} {
		p, err := start(ctx, at)
		if err == nil {
			err = awaitMesh(ctx, p)
		}
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, p)
	}
	if !opt.quick {
		opt.rounds *= meshRounds
	}
	var rows []measure.Row
	for _, job := range meshJobs(opt) {
		figures, err := measureJob(ctx, opt, job, pairs)
		if err != nil {
			return nil, err
		}
		rows = append(rows, trafficRows(job, pairs, figures)...)
		fmt.Printf("%s: the median round reaches %.1f %% of the rate of the baseline's adjacent round (target: %.0f %%)\n",
			job.name, 100*pairedRatio(figures[0].rate, figures[1].rate), 100*meshTarget)
	}
	return rows, nil
}

// pairedRatio compares rounds that ran one after the other, which cancels slow changes of the machine.
func pairedRatio(ours, theirs []float64) float64 {
	ratios := make([]float64, len(ours))
	for i := range ours {
		ratios[i] = ours[i] / theirs[i]
	}
	return measure.Median(ratios)
}

// awaitMesh waits until a pair serves, and checks that its destination refuses plaintext. p.tls is
// the destination's port.
func awaitMesh(ctx context.Context, p runningProxy) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var last error
	probe := proxyLoad{path: "/", host: p.host}
	if err := procs.WaitUntil(ctx, p.name, func(ctx context.Context) bool { last = probe.once(ctx, p.plain); return last == nil }); err != nil {
		return errors.Join(err, last)
	}
	if probe.once(ctx, p.tls) == nil {
		return fmt.Errorf("%s accepts plaintext", p.name)
	}
	return nil
}

// startSidecars starts a region and the sidecars of web and db. db is strict, and allows only web.
func startSidecars(ctx context.Context, s proxySetup) (runningProxy, error) {
	p, ports, err := s.ports("supercluster")
	if err != nil {
		return p, err
	}
	p.host = meshHost
	if p.server, err = startMeshRegion(ctx, s); err != nil {
		return p, err
	}
	cli := guarded{proxySetup: s, none: p}.cli
	address, port, _ := strings.Cut(s.backends[0], ":")
	if _, err := cli(ctx, "", "service", "register", "db", "--id", "db-1", "--address", address, "--port", port, "--sidecar-port", fmt.Sprint(ports[1])); err != nil {
		return p, err
	}
	if _, err := cli(ctx, `{kind: mesh, name: db, target: {kind: service, name: db}, mtls: strict, default_action: deny}
---
{kind: intention, name: web-db, source: web, destination: db, action: allow}
`, "apply", "-f", "-"); err != nil {
		return p, err
	}
	for _, args := range [][]string{{"db-1", "--service", "db", "--instance", "db-1"}, {"web-1", "--service", "web", "--listen", p.plain}} {
		bootstrap, err := exec.CommandContext(ctx, s.opt.binary, append([]string{"proxy", "bootstrap", "--server", p.server}, args...)...).Output()
		if err != nil {
			return p, fmt.Errorf("proxy bootstrap: %w", err)
		}
		if err := s.startEnvoy(args[0], string(bootstrap)); err != nil {
			return p, err
		}
	}
	return p, nil
}

// startMeshRegion starts a development region, which has a workload CA, and returns its gRPC address.
func startMeshRegion(ctx context.Context, s proxySetup) (string, error) {
	server, address, err := startDev(s.group, s.opt)
	if err != nil {
		return "", err
	}
	ready := func(context.Context) bool { return strings.Contains(server.Tail(), "\nready in ") }
	return address, procs.WaitUntil(ctx, "supercluster dev", ready, server)
}

// meshRules ask that every job was done through both pairs.
func meshRules(opt options) (rules []gate.Rule) {
	for _, job := range meshJobs(opt) {
		rules = append(rules, some(job.name, "req/s"))
	}
	return rules
}

func redirectOptions(ctx context.Context, opt options) (redirection.Options, error) {
	answer := []byte("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
	run := redirection.Options{
		Binary: opt.binary, Envoy: procs.FindEnvoy("", "."), Clients: trafficClients,
		Rounds: max(1, opt.rounds), Round: opt.round / redirectSlices,
		Serve: func(l net.Listener) { acceptAll(l, func(conn net.Conn) { answerAll(conn, answer, answer) }) },
		Client: func(dial redirection.Dialer, address, host string, fresh bool) (func() error, func()) {
			return proxyLoad{path: "/", host: host, fresh: fresh, from: dial}.asker(ctx, address)
		},
	}
	if run.Envoy == "" {
		return run, errors.New("there is no Envoy: run `make tools`, or set ENVOY_BIN")
	}
	return run, nil
}

// benchRedirect measures the cost of transparent proxying.
func benchRedirect(ctx context.Context, opt options) (rows []measure.Row, err error) {
	run, err := redirectOptions(ctx, opt)
	if err != nil {
		return nil, err
	}
	if !opt.quick {
		run.Rounds *= 2 * redirectSlices
	}
	for _, job := range redirection.Jobs() {
		row, err := redirection.Run(ctx, run, job)
		if errors.Is(err, os.ErrPermission) {
			fmt.Fprintf(os.Stderr, "left out, because it requires root: %s: %v\n", job.Name, err)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", job.Name, err)
		}
		rows = append(rows, row)
	}
	fmt.Println("`make bench BENCH=injection` measures how much later an injected pod becomes ready")
	return rows, nil
}

// redirectRules require meshTarget on open connections.
func redirectRules(options) (rules []gate.Rule) {
	for _, job := range redirection.Jobs() {
		rules = append(rules, some(job.Name, "req/s"))
		if !job.Fresh {
			rules = append(rules, gate.Rule{Row: job.Name, Unit: "req/s", Want: gate.Within, Tolerance: 1/meshTarget - 1})
		}
	}
	return rules
}
