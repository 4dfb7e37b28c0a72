package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"supercluster/bench/gate"
	"supercluster/bench/measure"
)

// judged measures a benchmark and holds it to its rules: all with -gate, else those that always hold. An order that is lost is
// measured a second time before it fails, since whatever else runs on the machine can turn it once.
func (b benchmark) judged(ctx context.Context, opt options) error {
	rules := b.held(opt)
	rows, err := b.measured(ctx, opt)
	if err != nil {
		return err
	}
	broken := gate.Judge(rules, rows)
	if len(broken) > 0 && !slices.ContainsFunc(broken, func(one gate.Breach) bool { return !one.Order() }) {
		again, err := b.again(ctx, opt, broken)
		if err != nil {
			return err
		}
		broken = gate.Second(broken, gate.Judge(rules, again))
	}
	if opt.gate && len(broken) == 0 {
		fmt.Printf("gate: %s keeps its %d rules\n", b.name, len(rules))
	}
	var all error
	for _, one := range broken {
		all = errors.Join(all, fmt.Errorf("bench %s: %w", b.name, one))
	}
	return all
}

// held are the rules of a run.
func (b benchmark) held(opt options) []gate.Rule {
	return slices.DeleteFunc(b.rules(opt), func(r gate.Rule) bool { return !opt.gate && !r.Always })
}

func (b benchmark) again(ctx context.Context, opt options, lost []gate.Breach) ([]measure.Row, error) {
	for _, one := range lost {
		fmt.Printf("gate: %s: %v\n", b.name, one)
	}
	fmt.Println("gate: an order was lost, which a busy machine can do for once: measured a second time")
	return b.measured(ctx, opt)
}

// The rules of each benchmark. A failed operation of `write` and `read`, and a client of `xds` that does not get a change, end the
// run before there are rows.

func writeRules(opt options) []gate.Rule {
	return kvRules(opt, writes, puts)
}

func readRules(opt options) []gate.Rule {
	return kvRules(opt, reads, localReads)
}

// kvRules ask that every size was measured on both sides, and that one node is ahead of etcd in the operation faster.
func kvRules(opt options, ops []operation, faster operation) (rules []gate.Rule) {
	_, clients := kvSizes(opt)
	for _, baseline := range opt.against {
		for _, n := range baseline.sizes(opt) {
			for _, op := range ops {
				for _, c := range clients {
					row := baseline.row(op, n, c)
					rules = append(rules, some(row, "op/s"), some(row, "us p50"), some(row, "us p99"))
				}
			}
			if baseline.name == etcdName && n == 1 {
				rules = append(rules, ahead(faster.row(1, 256), "op/s"))
			}
		}
	}
	return rules
}

func xdsRules(opt options) (rules []gate.Rule) {
	for _, s := range shapes(opt) {
		rules = append(rules,
			gate.Rule{Row: s.row(appliedRow), Unit: "clients", Want: gate.Exactly, Count: float64(s.streams), Always: true},
			some(s.row(sentP50), "ms"), some(s.row(sentLast), "ms"))
	}
	// At 100 streams a slow disk decides, which the peer does not have.
	largest := shape{streams: 1000, clusters: 1000, delta: true}
	return append(rules, ahead(largest.row(sentLast), "ms"), ahead(largest.row(firstLoadRow), "ms"), ahead(largest.row(liveMemoryRow), "KiB"))
}

// envoyRules ask that nothing failed, with the gate or without: what a client sees of a leave is no matter of the machine.
func envoyRules(opt options) []gate.Rule {
	_, leaves := envoySizes(opt)
	return []gate.Rule{
		{Row: failedRow, Unit: "requests", Want: gate.Exactly, Count: 0, Always: true},
		{Row: requestsRow(leaves), Unit: "requests", Want: gate.Some, Always: true},
		{Row: ackRow, Unit: "ms", Want: gate.Present},
		some(routeChangeRow(opt, routeFollowers()[0]), "ms CPU"),
	}
}

func startRules(opt options) []gate.Rule {
	_, services := startSizes(opt)
	return []gate.Rule{some(idleRow, "MiB"), some(loadedRow(services), "MiB"), some(busyRow, "MiB"), some(startRow, "ms"), ahead(startRow, "ms")}
}

// federationRules ask that every line was measured, and the mirror beside it. Who is ahead depends on whether the machine is fast
// enough for the mirror to keep up. A change that a region does not show, and regions that are not equal at the end, end the run
// before there are rows.
func federationRules(opt options) (rules []gate.Rule) {
	shown := func(nodes int, rates []int) {
		for _, rate := range rates {
			for _, l := range federationLines {
				rules = append(rules, some(lagRow(nodes, rate, l.a, l.b), "ms p50"), some(lagRow(nodes, rate, l.b, l.a), "ms p50"))
			}
		}
	}
	one, three := federationRates(opt)
	shown(1, one)
	shown(3, three)
	return rules
}

func some(row, unit string) gate.Rule  { return gate.Rule{Row: row, Unit: unit, Want: gate.Some} }
func ahead(row, unit string) gate.Rule { return gate.Rule{Row: row, Unit: unit, Want: gate.Ahead} }
