package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/waf/engine"
	"supercluster/waf/samples"
)

func wafJobs() (jobs []trafficJob) {
	text := "text=" + strings.Repeat("The+quick+brown+fox+jumps+over+the+lazy+dog.+", 1500)
	for _, kb := range []int{0, 1, 64} {
		jobs = append(jobs, trafficJob{fmt.Sprintf("body of %d KB", kb), proxyLoad{path: "/?q=shoes&page=2", body: text[:kb<<10]}})
	}
	return jobs
}

// benchWAF measures requests through Envoy and the firewall, and counts what its engine refuses of the samples.
func benchWAF(ctx context.Context, opt options) ([]measure.Row, error) {
	g, stop, err := startGuarded(ctx, opt)
	if err != nil {
		return nil, err
	}
	defer stop()
	if err := g.beside("waf"); err != nil {
		return nil, err
	}
	p, err := g.with(ctx, guard{name: "firewall", policy: "kind: waf, timeout: 30s"})
	if err != nil {
		return nil, err
	}
	var rows []measure.Row
	for _, job := range wafJobs() {
		more, err := g.compare(ctx, job, p, g.none)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	attacks, err := samples.Attacks()
	for level := 1; err == nil && level <= 4; level++ {
		var more []measure.Row
		more, err = refusedShares(ctx, level, attacks)
		rows = append(rows, more...)
	}
	return rows, err
}

// refusedShares asks the engine itself. Envoy would answer some of the attacks before it, as malformed.
func refusedShares(ctx context.Context, level int, attacks []samples.Attack) (rows []measure.Row, err error) {
	e, err := engine.New(&pb.Waf{Paranoia: uint32(level)}, nil)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	sets := map[string][]*engine.Request{
		"harmless, ordinary":  slices.Collect(maps.Values(samples.Ordinary())),
		"harmless, with code": slices.Collect(maps.Values(samples.Technical())),
	}
	for _, a := range attacks {
		if sets["attacks, all"] = append(sets["attacks, all"], a.Request); a.Level <= level {
			sets["attacks up to this level"] = append(sets["attacks up to this level"], a.Request)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sets)) {
		refused, all := 0, len(sets[name])
		for _, r := range sets[name] {
			if v, err := e.Judge(ctx, r); err != nil {
				return nil, err
			} else if v.Refused {
				refused++
			}
		}
		rows = append(rows, measure.Row{
			Name: fmt.Sprintf("paranoia %d: %s (%d of %d)", level, name, refused, all), Unit: "% refused", Ours: 100 * float64(refused) / float64(all), Count: refused == 0,
		})
	}
	return rows, nil
}

func wafRules(options) (rules []gate.Rule) {
	for _, job := range wafJobs() {
		rules = append(rules, some(job.name, "req/s"))
	}
	return rules
}
