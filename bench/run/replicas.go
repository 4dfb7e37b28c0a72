package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/internal/base/retry"
	"supercluster/test/testutil/procs"
)

const leaderCPUUnit = "us CPU"

// replicaLoads are numbers of clients that put. With one, every put is a message of its own to each replica.
var replicaLoads = []int{0, 1, 256}

func replicaCount(opt options) int {
	if opt.quick {
		return 1
	}
	return 4
}

func replicaRow(replicas any, clients int) string {
	if clients == 0 {
		return fmt.Sprintf("idle second, replicas=%v", replicas)
	}
	return fmt.Sprintf("put c=%d, replicas=%v", clients, replicas)
}

// benchReplicas measures the CPU time of the leader of three voters while replicas join one by one.
func benchReplicas(ctx context.Context, opt options) (rows []measure.Row, err error) {
	if opt.quick {
		opt.round, opt.rounds = time.Second, 1
	}
	most := replicaCount(opt)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(most+1)*(2*time.Minute+10*time.Duration(opt.rounds)*opt.round))
	defer cancel()
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	defer group.Close()
	region, err := group.StartRegion(ctx, opt.binary, 3)
	if err != nil {
		return nil, err
	}
	load, err := ourSide(region.Leader)
	if err = errors.Join(err, load.fill(ctx)); err != nil {
		return nil, err
	}
	for replicas := range most + 1 {
		if replicas > 0 {
			if err := region.AddReplica(ctx); err != nil {
				return nil, err
			}
		}
		for _, clients := range replicaLoads {
			cpu, err := leaderCPU(ctx, opt, region, &load, clients)
			if err != nil {
				return nil, err
			}
			rows = append(rows, measure.Row{Name: replicaRow(replicas, clients), Unit: leaderCPUUnit, Ours: cpu})
		}
	}
	last := slices.Clone(rows[most*len(replicaLoads):])
	for i, clients := range replicaLoads {
		rows = append(rows, measure.Row{Name: replicaRow("each", clients), Unit: leaderCPUUnit, Ours: (last[i].Ours - rows[i].Ours) / float64(most)})
	}
	return rows, nil
}

// leaderCPU returns the median microseconds per put, or per second without clients. It repeats rounds in which the leader changes.
func leaderCPU(ctx context.Context, opt options, region *procs.Region, load *side, clients int) (float64, error) {
	var rounds []float64
	leader, err := region.AwaitLeader(ctx)
	for err == nil && len(rounds) < opt.rounds {
		load.address, load.servers = region.Leader, []*procs.Process{leader}
		var sample measure.Sample
		var cpu float64
		if clients > 0 {
			sample, cpu = load.randomLoad(ctx, puts, clients, opt.round)
		} else if before := leader.CPU(); retry.Sleep(ctx, 2*opt.round) {
			cpu = 1000 * ms(leader.CPU()-before) / (2 * opt.round).Seconds()
		}
		if leader, err = region.AwaitLeader(ctx); leader == load.servers[0] {
			rounds, err = append(rounds, cpu), sample.LastError
		}
	}
	return measure.Median(rounds), err
}

func replicaRules(opt options) []gate.Rule {
	return []gate.Rule{some(replicaRow(replicaCount(opt), 1), leaderCPUUnit)}
}
