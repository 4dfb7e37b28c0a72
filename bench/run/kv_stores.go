package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

// kvBaseline is a system with which `write` and `read` compare SuperCluster.
type kvBaseline struct {
	name string
	// singleNode is set for a system whose replication has no comparable guarantee.
	singleNode bool
	// warmUp is the number of unmeasured rounds before each operation, for a JIT compiler.
	warmUp int
	// start is nil for etcd, which is part of a stage.
	start func(ctx context.Context, group *procs.Group, opt options, nodes int) (*kvStore, error)
}

const etcdName = "etcd"

func kvBaselines() []kvBaseline {
	return []kvBaseline{
		{name: etcdName},
		{name: "ZooKeeper", warmUp: 10, start: startZooKeeper},
		{name: "Redis", singleNode: true, start: startDurableRedis},
	}
}

// parseBaselines parses the value of -against.
func parseBaselines(list string) (chosen []kvBaseline, err error) {
	all := kvBaselines()
	for name := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(all, func(b kvBaseline) bool { return strings.EqualFold(b.name, name) })
		if i < 0 {
			return nil, fmt.Errorf("unknown baseline %q: use etcd, zookeeper or redis", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// sizes returns the numbers of nodes at which the baseline is measured.
func (b kvBaseline) sizes(opt options) []int {
	nodes, _ := kvSizes(opt)
	return slices.DeleteFunc(nodes, func(n int) bool { return b.singleNode && n > 1 })
}

func (b kvBaseline) row(op operation, nodes, clients int) string {
	if b.name == etcdName {
		return op.row(nodes, clients)
	}
	return op.row(nodes, clients) + ", " + b.name
}

// compare measures the baseline against a new region. No other baseline runs meanwhile.
func (b kvBaseline) compare(ctx context.Context, opt options, ops []operation, nodes int) (rows []measure.Row, err error) {
	if b.name == etcdName {
		return compareWithEtcd(ctx, opt, ops, nodes)
	}
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	defer group.Close()
	starting, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	theirs, err := b.start(starting, group, opt, nodes)
	if err != nil {
		return nil, err
	}
	defer theirs.close()
	if err := theirs.fill(ctx); err != nil {
		return nil, err
	}
	ours, err := startFilledRegion(ctx, group, opt.binary, nodes)
	if err != nil {
		return nil, err
	}
	_, loads := kvSizes(opt)
	sides := []kvLoader{ours, theirs}
	for _, op := range ops {
		if _, err := kvRounds(ctx, sides, op, slices.Max(loads), b.warmUp, opt.round); err != nil {
			return nil, err
		}
		for _, clients := range loads {
			medians, err := kvRounds(ctx, sides, op, clients, 2*opt.rounds, opt.round/2)
			if err != nil {
				return nil, err
			}
			for i, unit := range kvUnits {
				rows = append(rows, measure.NewRow(b.row(op, nodes, clients), unit, medians[0][i], medians[1][i], b.name, 0, ""))
			}
		}
	}
	return rows, nil
}

// startFilledRegion starts a region and writes every key.
func startFilledRegion(ctx context.Context, group *procs.Group, binary string, nodes int) (*side, error) {
	starting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	region, err := group.StartRegion(starting, binary, nodes)
	if err != nil {
		return nil, err
	}
	s, err := ourSide(region.Leader)
	if err != nil {
		return nil, err
	}
	s.servers = region.Servers
	return &s, s.fill(ctx)
}

// kvRequest makes one request of a client about a key.
type kvRequest func(ctx context.Context, client, key int) error

// kvStore is a baseline that is called through its Go client.
type kvStore struct {
	servers []*procs.Process
	create  kvRequest
	// requests are indexed by the name of an operation.
	requests map[string]kvRequest
	close    func()
}

func (s *kvStore) String() string { return s.servers[0].Name }

func (s *kvStore) fill(ctx context.Context) error {
	const writers = 64
	return concurrently(writers, func(client int) (err error) {
		for key := client; key < keys && err == nil; key += writers {
			err = errors.Join(s.create(ctx, client, key), ctx.Err())
		}
		return err
	})
}

// randomLoad counts as unary.Load does: the responses that arrive within run, after a warm-up of a fifth of it.
func (s *kvStore) randomLoad(ctx context.Context, op operation, clients int, run time.Duration) (measure.Sample, float64) {
	var made atomic.Int64
	request, took, before := s.requests[op.name], make([][]time.Duration, clients), cpuOf(s.servers)
	from := time.Now().Add(run / 5)
	until := from.Add(run)
	err := concurrently(clients, func(client int) error {
		for sent := time.Now(); sent.Before(until); {
			if err := request(ctx, client, rand.IntN(keys)); err != nil {
				return err
			}
			made.Add(1)
			now := time.Now()
			if now.After(from) && now.Before(until) {
				took[client] = append(took[client], now.Sub(sent))
			}
			sent = now
		}
		return ctx.Err()
	})
	cpu := cpuOf(s.servers) - before
	x := measure.Summary(slices.Concat(took...), run)
	if err != nil {
		x.Errors, x.LastError = 1, err
	}
	return x, 1000 * ms(cpu) / float64(max(1, made.Load()))
}

// checkValue checks the result of a read.
func checkValue(value []byte, err error) error {
	if err == nil && len(value) != valueSize {
		return fmt.Errorf("a read returned %d bytes instead of %d", len(value), valueSize)
	}
	return err
}
