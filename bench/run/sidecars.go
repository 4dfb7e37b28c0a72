package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"supercluster/bench/gate"
	"supercluster/bench/internal/loadgen"
	"supercluster/bench/internal/profile"
	"supercluster/bench/internal/redirection"
	"supercluster/bench/measure"
)

const (
	// pacedRate is the number of requests per second at which the added latency is measured.
	pacedRate = 1000
	// injectedPods is the number of pods that share a node.
	injectedPods = 20

	httpRow    = "HTTP/1.1 through two sidecars"
	grpcRow    = "gRPC through two sidecars"
	latencyRow = "added latency at 1,000 requests a second"
	memoryRow  = "sidecar of one injected pod, after requests"
)

// sidecarEngines are the values of --engine: ours, and the baseline.
var sidecarEngines = []string{"builtin", "envoy"}

func sidecarRules(options) []gate.Rule {
	return []gate.Rule{some(httpRow, perCPUSecond), some(grpcRow, perCPUSecond)}
}

// benchSidecars compares built-in sidecars with Envoy sidecars.
func benchSidecars(ctx context.Context, opt options) ([]measure.Row, error) {
	// A round of the default length includes a report of the statistics.
	opt.round = max(time.Second, (opt.round * 5 / 2).Round(time.Second))
	if opt.quick {
		opt.round, opt.rounds = time.Second, 1
	}
	cores, err := loadgen.Pin(ctx)
	if err != nil {
		return nil, err
	}
	var rows []measure.Row
	err = withSidecarRig(ctx, opt, cores, func(r *sidecarRig) error {
		for _, protocol := range []string{"http", "grpc"} {
			measured, err := r.compare(ctx, protocol)
			rows = append(rows, measured...)
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err = errors.Join(err, cores.Unpin(context.WithoutCancel(ctx))); err == nil {
		var memory []measure.Row
		memory, err = podRows(ctx, opt)
		rows = append(rows, memory...)
	}
	if err != nil && len(rows) > 0 {
		measure.Print(os.Stdout, "bench sidecars: incomplete results", rows)
	}
	return append(rows, sidecarTargets(rows)...), err
}

// compare measures a pair of sidecars of each engine.
func (r *sidecarRig) compare(ctx context.Context, protocol string) ([]measure.Row, error) {
	var pairs []*sidecarPair
	for _, engine := range sidecarEngines {
		p := &sidecarPair{engine: engine, protocol: protocol}
		defer p.stop()
		if err := r.startPair(ctx, p); err != nil {
			return nil, p.failed(err)
		}
		pairs = append(pairs, p)
	}
	name := map[string]string{"http": httpRow, "grpc": grpcRow}[protocol]
	efficiency, rate := roundFigures{}, roundFigures{}
	for _, p := range alternating(r.opt.rounds, pairs) {
		before := p.cpu()
		s, err := r.generator().Run(ctx, p.load, r.opt.round)
		used := p.cpu() - before
		if err == nil && used <= 0 {
			err = errors.New("cannot read the CPU time")
		}
		if err != nil {
			return nil, p.failed(err)
		}
		p.requests += s.Operations
		efficiency[p.engine] = append(efficiency[p.engine], float64(s.Operations)/used.Seconds())
		rate[p.engine] = append(rate[p.engine], s.PerSecond())
	}
	rows := []measure.Row{engineRow(name, perCPUSecond, efficiency), engineRow(name, "req/s", rate)}
	for _, p := range pairs {
		if err := r.awaitStatistics(ctx, p); err != nil {
			return nil, p.failed(err)
		}
	}
	if err := r.profile(ctx, pairs[0]); err != nil || protocol != "http" {
		return rows, err
	}
	latencies, err := r.latencyRows(ctx, pairs)
	return append(rows, latencies...), err
}

func (r *sidecarRig) generator() loadgen.Generator {
	return loadgen.Generator{Root: filepath.Join(r.opt.peers, "load"), Dir: r.group.Dir, TLS: &tls.Config{MinVersion: tls.VersionTLS13}}
}

func engineRow(name, unit string, f roundFigures) measure.Row {
	return measure.NewRow(name, unit, measure.Median(f["builtin"]), measure.Median(f["envoy"]), "Envoy", 0, "")
}

// profile saves profiles of both sidecars, each in a round of its own.
func (r *sidecarRig) profile(ctx context.Context, p *sidecarPair) (err error) {
	if r.opt.profile == "" {
		return nil
	}
	for role, admin := range p.admins {
		name := filepath.Join(r.opt.profile, "sidecars-"+p.protocol+"-"+role)
		err = errors.Join(err, profile.UnderLoad(admin, name, func(length time.Duration) error {
			_, err := r.generator().Run(ctx, p.load, length)
			return err
		}))
	}
	return err
}

// latencyRows subtracts the p99 of direct calls to the backend from that of calls through each pair.
func (r *sidecarRig) latencyRows(ctx context.Context, pairs []*sidecarPair) ([]measure.Row, error) {
	direct := &sidecarPair{engine: "none", load: pairs[0].load}
	direct.load.Address = localAddress(r.shared.Web[0])
	p99 := roundFigures{}
	for _, p := range alternating(r.opt.rounds, append([]*sidecarPair{direct}, pairs...)) {
		load := p.load
		load.Rate = pacedRate
		s, err := r.generator().Run(ctx, load, r.opt.round)
		if err != nil {
			return nil, p.failed(err)
		}
		p99[p.engine] = append(p99[p.engine], micros(s.P99))
	}
	total := engineRow("latency at 1,000 requests a second", "us p99", p99)
	total.Floor, total.FloorName = measure.Median(p99[direct.engine]), "no sidecars"
	added := measure.NewRow(latencyRow, total.Unit, total.Ours-total.Floor, total.Peer-total.Floor, total.PeerName, 0, "")
	return []measure.Row{total, added}, nil
}

// podRows measures the pods of one engine after those of the other.
func podRows(ctx context.Context, opt options) ([]measure.Row, error) {
	run, err := redirectOptions(ctx, opt)
	if err != nil {
		return nil, err
	}
	started, used, anonymous := roundFigures{}, roundFigures{}, roundFigures{}
	for _, engine := range sidecarEngines {
		memory, err := redirection.MeasurePods(ctx, run, engine, injectedPods)
		if errors.Is(err, os.ErrPermission) {
			fmt.Fprintf(os.Stderr, "left out, because it requires root: %s: %v\n", memoryRow, err)
			return nil, nil
		}
		if err != nil {
			return nil, fmt.Errorf("pods with the engine %s: %w", engine, err)
		}
		started[engine], used[engine] = []float64{memory.Started.Proportional}, []float64{memory.Used.Proportional}
		anonymous[engine] = []float64{memory.Used.Anonymous}
	}
	return []measure.Row{
		engineRow("sidecar of one injected pod, after the start", "MB PSS", started),
		engineRow(memoryRow, "MB PSS", used), engineRow(memoryRow, "MB anonymous", anonymous),
	}, nil
}

// sidecarTargets has the columns of targetRows.
func sidecarTargets(rows []measure.Row) (targets []measure.Row) {
	for _, target := range []struct {
		row, unit      string
		required, goal float64
	}{{httpRow, perCPUSecond, 2.5, 4}, {grpcRow, perCPUSecond, 2, 3}, {latencyRow, "us p99", 1, 2}, {memoryRow, "MB PSS", 2, 0}} {
		n := slices.IndexFunc(rows, func(r measure.Row) bool { return r.Name == target.row && r.Unit == target.unit })
		if n < 0 {
			continue
		}
		row := measure.Row{
			Name: "target: " + target.row, Unit: "ratio", Ours: rows[n].Ratio, Peer: target.required, PeerName: "required",
			Ratio: rows[n].Ratio / target.required, Floor: target.goal, FloorName: "goal",
		}
		if target.row == memoryRow {
			const goal = 12 // MB
			row.Floor, row.FloorName = rows[n].Peer/goal, "goal: 12 MB"
		}
		targets = append(targets, row)
	}
	return targets
}
