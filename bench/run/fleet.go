package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"supercluster/bench/fleet"
	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/internal/testutil/procs"
)

const (
	// fleetGrowth is the target for the CPU and memory of ten times the fleet.
	fleetGrowth    = 12
	fleetRequests  = "requests through the real Envoys"
	fleetFailed    = "failed requests"
	fleetFirstLoad = "first load"
	proberFlag     = "fleet-prober"
)

// fleetSizes returns the numbers of services: the one of -services, or a tenth and the full size.
func fleetSizes(opt options) []int {
	switch {
	case opt.services != 0:
		return []int{opt.services}
	case opt.quick:
		return []int{100}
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
	var rows []measure.Row
	var costs [][]measure.Row
	for _, run.Services = range fleetSizes(opt) {
		result, err := fleet.Run(ctx, run)
		if err != nil {
			return nil, err
		}
		costs = append(costs, fleetCosts(result))
		measured := fleetRows(result, run)
		if opt.baseline != "" && !opt.gate { // the gate has no rule for these ratios
			if measured, err = fleetAgainst(ctx, opt.baseline, run, measured); err != nil {
				return nil, err
			}
		}
		for _, row := range measured {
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

// fleetTargets are the highest shares of the figures of release 0.3.0 that a fleet of 10,000 should need.
var fleetTargets = map[string]float64{
	"idle, CPU of all servers":           1.0 / 3,
	"first load, CPU of all servers":     0.5,
	"restart of one, CPU of all servers": 0.5,
	"restart of all, CPU of all servers": 0.5,
	"first load, memory of a server":     0.6,
	"1000 changes per second, delay p50": 0.25,
}

// fleetAgainst repeats a run with an earlier build. It adds those figures to the rows, and a row for each target.
func fleetAgainst(ctx context.Context, binary string, run fleet.Options, rows []measure.Row) (_ []measure.Row, err error) {
	if run.Binary, err = filepath.Abs(binary); err != nil {
		return nil, err
	}
	if run.Profile != "" {
		run.Profile = filepath.Join(run.Profile, "baseline")
	}
	fmt.Println("the same fleet with", binary)
	result, err := fleet.Run(ctx, run)
	if err != nil {
		measure.Print(os.Stdout, "bench fleet, without the baseline", rows)
		return nil, fmt.Errorf("baseline: %w", err)
	}
	for n, earlier := range fleetRows(result, run) {
		ours := rows[n]
		rows[n] = measure.NewRow(ours.Name, ours.Unit, ours.Ours, earlier.Ours, "baseline", 0, "")
		rows[n].Count = ours.Count
		if target, ok := fleetTargets[ours.Name]; ok && earlier.Ours > 0 {
			rows = append(rows, measure.Row{Name: ours.Name + ", share of the baseline", Unit: "times", Ours: ours.Ours / earlier.Ours, Bound: target})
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

// fleetCosts returns the rows that should grow no faster than the fleet.
func fleetCosts(r *fleet.Result) []measure.Row {
	rows := []measure.Row{fleetMemory("memory of a real Envoy", r.EnvoyMemory), fleetMemory("live heap of a server", r.LiveHeap)}
	for _, p := range r.Phases {
		rows = append(rows, fleetMemory(p.Name+", memory of a server", p.Memory))
	}
	for _, p := range r.Phases {
		if p.Name != fleet.RebalancingPhase { // its length varies
			rows = append(rows, measure.Row{Name: p.Name + ", CPU of all servers", Unit: "s", Ours: p.CPU.Seconds()})
		}
	}
	return rows
}

func fleetFigures(r *fleet.Result, run fleet.Options) []measure.Row {
	churn := fmt.Sprintf("%d changes per second, ", run.Rate)
	rows := []measure.Row{
		fleetTime(fleetFirstLoad, r.FirstLoad),
		fleetCount("first load, sent to a sidecar", "bytes", r.Loaded.Bytes/int64(run.Services)),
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
	rows = append(rows, fleetStreams("rebalancing, ", r.Rebalanced)...)
	rows = append(rows, fleetRestart("restart of all, ", r.RestartAll)...)
	return append(rows, fleetCount(fleetRequests, "requests", r.Requests), fleetCount(fleetFailed, "requests", r.FailedRequests))
}

func fleetRestart(prefix string, r fleet.Restart) []measure.Row {
	return append([]measure.Row{
		fleetTime(prefix+"until all sidecars are current", r.Took),
		fleetCount(prefix+"connection attempts", "attempts", r.Attempts),
		fleetCount(prefix+"sent", "bytes", r.Bytes),
		fleetCount(prefix+"sent", "resources", r.Resources),
		fleetCount(prefix+"sent again unchanged", "resources", r.Repeated),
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
