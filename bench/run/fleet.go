package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"supercluster/bench/fleet"
	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

const (
	// fleetGrowth is the target for the CPU and memory of ten times the fleet.
	fleetGrowth    = 12
	fleetRequests  = "requests through the real Envoys"
	fleetFailed    = "failed requests"
	fleetFirstLoad = "first load"
	fleetHeap      = "live heap of a server"
	fleetCPU       = ", CPU of all servers"
	// fleetRestarts is the number of restarts in a comparison with a baseline.
	fleetRestarts = 3
	proberFlag    = "fleet-prober"
)

// fleetSizes returns the numbers of services: the one of -services, or a tenth and the full size.
func fleetSizes(opt options) []int {
	switch {
	case opt.services != 0:
		return []int{opt.services}
	case opt.quick:
		return []int{100}
	case opt.baseline != "" && !opt.gate:
		return []int{2000}
	default:
		return []int{1000, 10_000}
	}
}

func fleetRow(services int, name string) string {
	return fmt.Sprintf("%d services: %s", services, name)
}

// benchFleet measures a fleet at each size, and how its cost grows.
func benchFleet(ctx context.Context, opt options) ([]measure.Row, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	run := fleet.Options{
		Prober: []string{self, "-" + proberFlag},
		Binary: opt.binary, Envoy: procs.FindEnvoy("", "."), Upstreams: opt.upstreams, Profile: opt.profile, Progress: os.Stdout,
		Name: "fleet", Restarts: opt.restarts,
		Changes: 100, Rate: 1000, Duration: 5 * opt.round, Rebalance: 2 * time.Minute,
	}
	if run.Envoy == "" {
		return nil, errors.New("there is no Envoy: run `make tools`, or set ENVOY_BIN")
	}
	if _, err := os.Stat(opt.baseline); opt.baseline != "" && err != nil {
		return nil, fmt.Errorf("-baseline: %w", err)
	}
	if opt.quick {
		run.Changes, run.Duration, run.Rebalance = 20, opt.round, 0
	}
	if opt.restarts < 0 {
		return nil, errors.New("-restarts must not be negative")
	}
	if opt.baseline != "" && !opt.gate { // the gate has no rule for these ratios
		run.Services, run.Restarts = fleetSizes(opt)[0], cmp.Or(opt.restarts, fleetRestarts)
		return fleetAgainst(ctx, opt.baseline, run)
	}
	var rows []measure.Row
	var costs [][]measure.Row
	for _, run.Services = range fleetSizes(opt) {
		results, err := fleet.Run(ctx, run)
		if err != nil {
			return nil, err
		}
		costs = append(costs, fleetCosts(results[0]))
		for _, row := range fleetRows(results[0], run) {
			row.Name = fleetRow(run.Services, row.Name)
			rows = append(rows, row)
		}
	}
	if len(costs) == 2 {
		for n, tenth := range costs[0] {
			if tenth.Ours > 0 {
				rows = append(rows, measure.Row{Name: "ten times the fleet: " + tenth.Name, Unit: "times", Ours: costs[1][n].Ours / tenth.Ours, Bound: fleetGrowth})
			}
		}
	}
	return rows, nil
}

func fleetRows(r *fleet.Result, run fleet.Options) []measure.Row {
	return append(fleetFigures(r, run), fleetCosts(r)...)
}

// fleetTargets are the highest shares of the figures of release 0.4.0 that a fleet should need.
var fleetTargets = map[string]float64{
	fleet.RestartAllPhase + fleetCPU: 0.8,
	fleetHeap:                        0.85,
}

// fleetAgainst runs a fleet with our build and one with an earlier build at the same time. It returns the figures of both,
// and a row for each target.
func fleetAgainst(ctx context.Context, binary string, run fleet.Options) (_ []measure.Row, err error) {
	baseline := run
	baseline.Name = "baseline"
	if baseline.Binary, err = filepath.Abs(binary); err != nil {
		return nil, err
	}
	if run.Profile != "" {
		baseline.Profile = filepath.Join(run.Profile, "baseline")
	}
	results, err := fleet.Run(ctx, run, baseline)
	if err != nil {
		return nil, err
	}
	rows := fleetRows(results[0], run)
	for n, earlier := range fleetRows(results[1], run) {
		ours := rows[n]
		name := fleetRow(run.Services, ours.Name)
		rows[n] = measure.NewRow(name, ours.Unit, ours.Ours, earlier.Ours, "baseline", 0, "")
		rows[n].Count, rows[n].Bound = ours.Count, ours.Bound
		if target, ok := fleetTargets[ours.Name]; ok && earlier.Ours > 0 {
			rows = append(rows, measure.Row{Name: name + ", share of the baseline", Unit: "times", Ours: ours.Ours / earlier.Ours, Bound: target})
		}
	}
	return rows, nil
}

func fleetTime(name string, d time.Duration) measure.Row {
	return measure.Row{Name: name, Unit: "ms", Ours: ms(d)}
}

func fleetCount(name, unit string, n int64) measure.Row {
	return measure.Row{Name: name, Unit: unit, Ours: float64(n), Count: true}
}

func fleetMemory(name string, bytes int64) measure.Row {
	return measure.Row{Name: name, Unit: "MiB", Ours: float64(bytes) / (1 << 20)}
}

// fleetCosts returns the rows that should grow no faster than the fleet. A phase that is repeated has the means.
func fleetCosts(r *fleet.Result) []measure.Row {
	rows := []measure.Row{fleetMemory("memory of a real Envoy", r.EnvoyMemory), fleetMemory(fleetHeap, r.LiveHeap)}
	var memory, cpu []measure.Row
	for _, p := range r.Phases {
		memory = append(memory, fleetMemory(p.Name+", memory of a server", p.Memory))
		if p.Name != fleet.RebalancingPhase { // its length varies
			cpu = append(cpu, measure.Row{Name: p.Name + fleetCPU, Unit: "s", Ours: p.CPU.Seconds()})
		}
	}
	return slices.Concat(rows, fleetMerge(memory), fleetMerge(cpu))
}

// fleetMerge replaces the rows that have the same name and unit with their mean, or with the highest if the name ends in "max".
func fleetMerge(rows []measure.Row) (merged []measure.Row) {
	values := map[string][]float64{}
	for _, row := range rows {
		if values[row.Name+row.Unit] == nil {
			merged = append(merged, row)
		}
		values[row.Name+row.Unit] = append(values[row.Name+row.Unit], row.Ours)
	}
	for n := range merged {
		row, sum := &merged[n], 0.0
		for _, value := range values[row.Name+row.Unit] {
			sum += value
		}
		row.Ours = sum / float64(len(values[row.Name+row.Unit]))
		if strings.HasSuffix(row.Name, "max") {
			row.Ours = slices.Max(values[row.Name+row.Unit])
		}
	}
	return merged
}

func fleetFigures(r *fleet.Result, run fleet.Options) []measure.Row {
	rows := []measure.Row{
		fleetTime(fleetFirstLoad, r.FirstLoad),
		fleetCount("first load, sent to a sidecar", "bytes", r.Loaded.Bytes/int64(run.Services)),
	}
	if run.Restarts == 0 {
		rows = append(rows, fleetOperation(r, run)...)
	}
	var restarts []measure.Row
	for _, one := range r.RestartAll {
		const prefix = fleet.RestartAllPhase + ", "
		write := fleetTime(prefix+"once a server is ready, write max", one.SlowestWrite)
		heartbeat := fleetTime(prefix+"once a server is ready, heartbeat max", one.SlowestHeartbeat)
		write.Bound, heartbeat.Bound = ms(fleet.HealthTTL/5), ms(fleet.HealthTTL/5)
		restarts = append(append(restarts, fleetRestart(prefix, one)...), write, heartbeat)
	}
	rows = append(rows, fleetMerge(restarts)...)
	return append(rows, fleetCount(fleetRequests, "requests", r.Requests), fleetCount(fleetFailed, "requests", r.FailedRequests))
}

// fleetOperation returns the figures of the phases between the first load and the restart of all servers.
func fleetOperation(r *fleet.Result, run fleet.Options) []measure.Row {
	churn := fmt.Sprintf("%d changes per second, ", run.Rate)
	rows := []measure.Row{
		fleetTime("endpoint change p50", r.Change.P50),
		fleetTime("endpoint change max", r.Change.Max),
		fleetTime("endpoint change for all sidecars p50", r.SharedChange.P50),
		{Name: churn + "achieved", Unit: "op/s", Ours: r.Churn.PerSecond()},
		fleetTime(churn+"delay p50", r.Churn.P50),
		fleetTime(churn+"delay p99", r.Churn.P99),
	}
	for _, c := range r.Commands {
		rows = append(rows, fleetTime(c.Name, c.Took), fleetCount(c.Name+", output", "bytes", int64(c.Bytes)))
	}
	rows = append(rows, fleetRestart("restart of one, ", r.RestartOne)...)
	rows = append(rows, fleetTime("rebalancing", r.Rebalancing))
	return append(rows, fleetStreams("rebalancing, ", r.Rebalanced)...)
}

func fleetRestart(prefix string, r fleet.Restart) []measure.Row {
	return append([]measure.Row{
		fleetTime(prefix+"until all sidecars are current", r.Took),
		fleetCount(prefix+"connection attempts", "attempts", r.Attempts),
		fleetCount(prefix+"sent", "bytes", r.Bytes),
		fleetCount(prefix+"sent", "resources", r.Resources),
		fleetCount(prefix+"sent again unchanged", "resources", r.Repeated),
		fleetCount(prefix+"secrets sent", "resources", r.Secrets),
		fleetTime(prefix+"write p50", r.Writes.P50),
		fleetTime(prefix+"write max", r.Writes.Max),
		fleetTime(prefix+"heartbeat max", r.Heartbeats.Max),
		fleetCount(prefix+"TTL check seen failing", "times", int64(r.Unhealthy)),
	}, fleetStreams(prefix, r.Streams)...)
}

func fleetStreams(prefix string, streams [fleet.Nodes]int) []measure.Row {
	return []measure.Row{
		fleetCount(prefix+"fewest on a node", "streams", int64(slices.Min(streams[:]))),
		fleetCount(prefix+"most on a node", "streams", int64(slices.Max(streams[:]))),
	}
}

// fleetRules ask that no request failed. A sidecar with a wrong configuration ends the run before there are rows.
func fleetRules(opt options) (rules []gate.Rule) {
	for _, services := range fleetSizes(opt) {
		rules = append(rules, some(fleetRow(services, fleetFirstLoad), "ms"),
			gate.Rule{Row: fleetRow(services, fleetRequests), Unit: "requests", Want: gate.Some, Always: true},
			gate.Rule{Row: fleetRow(services, fleetFailed), Unit: "requests", Want: gate.Exactly, Always: true})
	}
	return rules
}
