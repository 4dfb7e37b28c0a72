package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

// trafficJob is one way in which clients use a proxy.
type trafficJob struct {
	name string
	load proxyLoad
}

func trafficJobs(opt options) []trafficJob {
	jobs := []trafficJob{
		{"HTTP", proxyLoad{path: "/"}},
		{"HTTP, new connections", proxyLoad{path: "/", fresh: true}},
		{"HTTP, 64 KB", proxyLoad{path: largePath}},
		{"TLS", proxyLoad{path: "/", tls: true}},
		{"TLS, new connections", proxyLoad{path: "/", tls: true, fresh: true}},
		{"TLS, 64 KB", proxyLoad{path: largePath, tls: true}},
		{"HTTP/2 over TLS", proxyLoad{path: "/", tls: true, http2: true}},
	}
	if opt.quick {
		return []trafficJob{jobs[0], jobs[3]}
	}
	return jobs
}

// ourProxy is the first of the proxies, and the one written by hand the second.
const byHand = "Envoy by hand"

// proxyFigures are those of one proxy and job, one for each round.
type proxyFigures struct{ rate, p50, p99 []float64 }

// benchTraffic measures requests through an Envoy with our configuration, beside the same job written by hand for Envoy, HAProxy and
// NGINX. Each has one thread.
func benchTraffic(ctx context.Context, opt options) ([]measure.Row, error) {
	at, stop, err := newProxySetup(opt)
	if err != nil {
		return nil, err
	}
	defer stop()
	proxies, err := at.startProxies(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range proxies {
		probe := proxyLoad{path: "/", roots: at.roots}
		if err := procs.WaitUntil(ctx, p.name, func(ctx context.Context) bool { return probe.once(ctx, p.plain) == nil }); err != nil {
			return nil, err
		}
	}
	var rows []measure.Row
	for _, job := range trafficJobs(opt) {
		job.load.roots = at.roots
		figures, err := measureJob(ctx, opt, job, proxies)
		if err != nil {
			return nil, err
		}
		lean := len(proxies) - 1
		rows = append(rows, trafficRows(job, proxies[:lean], figures[:lean])...)
		for n := 1; n < lean; n++ {
			name := job.name + ", lean, " + proxies[n].name
			rows = append(rows, measure.NewRow(name, "req/s", measure.Median(figures[lean].rate), measure.Median(figures[n].rate), proxies[n].name, 0, ""))
		}
	}
	return rows, nil
}

// startProxies starts our Envoy, the one configured by hand, HAProxy and NGINX if they are there, and last our
// leanest Envoy.
func (s proxySetup) startProxies(ctx context.Context) ([]runningProxy, error) {
	ours, err := startOurProxy(ctx, s)
	if err != nil {
		return nil, err
	}
	hand, err := startPlainEnvoy(ctx, s)
	if err != nil {
		return nil, err
	}
	proxies := []runningProxy{ours, hand}
	for _, start := range []func(context.Context, proxySetup) (runningProxy, error){startHAProxy, startNGINX} {
		if p, err := start(ctx, s); err != nil {
			fmt.Fprintf(os.Stderr, "left out: %v\n", err)
		} else {
			proxies = append(proxies, p)
		}
	}
	lean, err := s.startGateway(ctx, ours.server, "lean", "--stats", "listeners")
	return append(proxies, lean), err
}

// newProxySetup starts the backends and makes a certificate. stop also ends the proxies.
func newProxySetup(opt options) (s proxySetup, stop func(), err error) {
	s = proxySetup{opt: opt, envoy: procs.FindEnvoy("", ".")}
	if s.envoy == "" {
		return s, nil, errors.New("there is no Envoy: run `make tools`, or set ENVOY_BIN")
	}
	if s.group, err = procs.NewGroup(); err != nil {
		return s, nil, err
	}
	var stopBackends func()
	if s.backends, stopBackends, err = plainBackends(2); err != nil {
		s.group.Close()
		return s, nil, err
	}
	ca, files := testca.New(), filepath.Join(s.group.Dir, "server")
	testca.Write(files, ca.Issue(testca.Names(trafficHost)))
	s.certificate, s.key, s.roots = files+".pem", files+".key", ca.Pool()
	return s, func() { stopBackends(); s.group.Close() }, nil
}

// measureJob loads each proxy in turn, in alternating order.
func measureJob(ctx context.Context, opt options, job trafficJob, proxies []runningProxy) ([]proxyFigures, error) {
	figures := make([]proxyFigures, len(proxies))
	order := make([]int, len(proxies))
	for n := range order {
		order[n] = n
	}
	for range opt.rounds {
		for _, n := range order {
			address := proxies[n].plain
			if job.load.tls {
				address = proxies[n].tls
			}
			job.load.host, job.load.header = proxies[n].host, proxies[n].header
			took, elapsed, err := job.load.run(ctx, address, opt.round)
			if err != nil {
				return nil, fmt.Errorf("%s through %s: %w", job.name, proxies[n].name, err)
			}
			f := &figures[n]
			f.rate = append(f.rate, float64(len(took))/elapsed.Seconds())
			f.p50 = append(f.p50, micros(measure.Percentile(took, 50)))
			f.p99 = append(f.p99, micros(measure.Percentile(took, 99)))
		}
		slices.Reverse(order)
	}
	return figures, nil
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

func trafficRows(job trafficJob, proxies []runningProxy, figures []proxyFigures) []measure.Row {
	var rows []measure.Row
	for n := 1; n < len(proxies); n++ {
		ours, peer, name := figures[0], figures[n], job.name
		if n > 1 {
			name += ", " + proxies[n].name // a name and a unit stand for one row
		}
		rows = append(rows,
			measure.NewRow(name, "req/s", measure.Median(ours.rate), measure.Median(peer.rate), proxies[n].name, 0, ""),
			measure.NewRow(name, "us p50", measure.Median(ours.p50), measure.Median(peer.p50), proxies[n].name, 0, ""),
			measure.NewRow(name, "us p99", measure.Median(ours.p99), measure.Median(peer.p99), proxies[n].name, 0, ""))
	}
	return rows
}

// trafficRules ask that every job was done through our Envoy and the one written by hand.
func trafficRules(opt options) (rules []gate.Rule) {
	for _, job := range trafficJobs(opt) {
		rules = append(rules, some(job.name, "req/s"))
	}
	return rules
}
