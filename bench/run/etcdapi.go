package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"supercluster/bench/gate"
	"supercluster/bench/measure"
	"supercluster/test/testutil/procs"
)

// etcdClients is the number of concurrent callers in the benchmark of the etcd API.
const etcdClients = 256

// etcdServer is the leader of a SuperCluster region or of an etcd cluster, behind etcd's Go client.
type etcdServer struct {
	process *procs.Process
	// members has the leader too.
	members []*procs.Process
	clients []*clientv3.Client
}

// etcdPair is both systems at one size: SuperCluster first.
type etcdPair [2]*etcdServer

// withEtcdPair starts both systems, and stops them after fn.
func withEtcdPair(ctx context.Context, opt options, nodes int, fn func(etcdPair) error) error {
	group, err := procs.NewGroup()
	if err != nil {
		return err
	}
	defer group.Close()
	starting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	region, err := group.StartRegionAt(starting, opt.binary, nodes, procs.Place{Etcd: true})
	if err != nil {
		return err
	}
	members, addresses, err := startEtcd(group, filepath.Join(opt.peers, "etcd"), nodes)
	if err != nil {
		return err
	}
	ours, err := connectEtcd(starting, region.Servers, region.Etcd)
	defer ours.close()
	if err != nil {
		return err
	}
	theirs, err := connectEtcd(starting, members, addresses)
	defer theirs.close()
	if err != nil {
		return err
	}
	return fn(etcdPair{ours, theirs})
}

func connectEtcd(ctx context.Context, members []*procs.Process, addresses []string) (*etcdServer, error) {
	s, leader := &etcdServer{members: members}, ""
	err := procs.WaitUntil(ctx, "a leader", func(ctx context.Context) bool { leader = etcdLeader(ctx, addresses); return leader != "" }, members...)
	if err != nil {
		return s, err
	}
	s.process = members[slices.Index(addresses, leader)]
	for range conns {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{leader}, Logger: zap.NewNop()})
		if err != nil {
			return s, err
		}
		s.clients = append(s.clients, c)
	}
	return s, nil
}

func (s *etcdServer) close() {
	for _, c := range s.clients {
		_ = c.Close()
	}
}

// cpu returns the processor time that all members have used.
func (s *etcdServer) cpu() (total time.Duration) {
	for _, p := range s.members {
		total += p.CPU()
	}
	return total
}

// each calls fn with the numbers below n, from etcdClients goroutines.
func (s *etcdServer) each(n int, fn func(c *clientv3.Client, i int) error) error {
	var callers sync.WaitGroup
	errs := make([]error, etcdClients)
	for caller := range etcdClients {
		callers.Go(func() {
			for i := caller; i < n && errs[caller] == nil; i += etcdClients {
				errs[caller] = fn(s.clients[caller%conns], i)
			}
		})
	}
	callers.Wait()
	return errors.Join(slices.CompactFunc(errs, func(a, b error) bool { return a != nil && b != nil })...)
}

// etcdCall is one request of a caller. revision is the caller's memory between requests.
type etcdCall struct {
	name string
	do   func(ctx context.Context, c *clientv3.Client, caller int, revision *int64) error
}

var etcdValue = string(make([]byte, valueSize))

var etcdCalls = []etcdCall{
	{"put", func(ctx context.Context, c *clientv3.Client, _ int, _ *int64) error {
		_, err := c.Put(ctx, names[rand.IntN(keys)], etcdValue)
		return err
	}},
	{"transaction", updateIfUnchanged},
	{"linearizable read", readOne()},
	{"serializable read", readOne(clientv3.WithSerializable())},
}

// updateIfUnchanged is the transaction with which Kubernetes updates an object. Each caller has its own
// key, so only its first attempt may find another revision.
func updateIfUnchanged(ctx context.Context, c *clientv3.Client, caller int, revision *int64) error {
	key := names[caller]
	resp, err := c.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", *revision)).
		Then(clientv3.OpPut(key, etcdValue)).Else(clientv3.OpGet(key)).Commit()
	switch {
	case err != nil:
		return err
	case resp.Succeeded:
		*revision = resp.Header.Revision
	case *revision != 0:
		return fmt.Errorf("%s has changed since revision %d", key, *revision)
	default:
		*revision = resp.Responses[0].GetResponseRange().Kvs[0].ModRevision
	}
	return nil
}

func readOne(opts ...clientv3.OpOption) func(context.Context, *clientv3.Client, int, *int64) error {
	return func(ctx context.Context, c *clientv3.Client, _ int, _ *int64) error {
		resp, err := c.Get(ctx, names[rand.IntN(keys)], opts...)
		if err == nil && (len(resp.Kvs) != 1 || len(resp.Kvs[0].Value) != valueSize) {
			err = errors.New("a read did not return its key")
		}
		return err
	}
}

// load runs closed loops of a call, and returns the rate, the p99 latency and the servers' processor time
// for each request.
func (s *etcdServer) load(ctx context.Context, call etcdCall, run time.Duration) (figures [3]float64, err error) {
	took := make([][]time.Duration, etcdClients)
	began, cpu := time.Now(), s.cpu()
	err = s.each(etcdClients, func(c *clientv3.Client, caller int) error {
		var revision int64
		for start := time.Now(); start.Sub(began) < run; start = time.Now() {
			if err := call.do(ctx, c, caller, &revision); err != nil {
				return err
			}
			took[caller] = append(took[caller], time.Since(start))
		}
		return nil
	})
	x := measure.Summary(slices.Concat(took...), time.Since(began))
	return [3]float64{x.PerSecond(), float64(x.P99) / 1e3, float64(s.cpu()-cpu) / 1e3 / float64(x.Operations)}, err
}

var etcdUnits = [3]string{"op/s", "us p99", "us CPU"}

func etcdRow(call etcdCall, nodes int) string { return fmt.Sprintf("%s n=%d", call.name, nodes) }

// compare measures a call on both systems.
func (p etcdPair) compare(ctx context.Context, opt options, call etcdCall, nodes int) ([]measure.Row, error) {
	return alternateWithEtcd(opt, etcdRow(call, nodes), etcdUnits[:], func(side int, run time.Duration) ([]float64, error) {
		x, err := p[side].load(ctx, call, run)
		if err != nil {
			return nil, fmt.Errorf("%s on %s: %w", call.name, p[side].process.Name, err)
		}
		return x[:], nil
	})
}

// alternateWithEtcd measures SuperCluster (side 0) and etcd (side 1) in alternating order. load returns a figure for each unit.
func alternateWithEtcd(opt options, name string, units []string, load func(side int, run time.Duration) ([]float64, error)) (rows []measure.Row, err error) {
	figures := make([][2][]float64, len(units))
	for turn := range 4 * opt.rounds {
		side := (turn + 1) / 2 % 2 // A B B A
		x, err := load(side, opt.round/2)
		if err != nil {
			return nil, err
		}
		for i := range x {
			figures[i][side] = append(figures[i][side], x[i])
		}
	}
	for i, unit := range units {
		rows = append(rows, measure.NewRow(name, unit, measure.Median(figures[i][0]), measure.Median(figures[i][1]), "etcd", 0, ""))
	}
	return rows, nil
}

func benchEtcd(ctx context.Context, opt options) (rows []measure.Row, err error) {
	if opt.quick {
		opt.round, opt.rounds = time.Second, 2
	}
	sizes, _ := kvSizes(opt)
	for _, nodes := range sizes {
		if err := withEtcdPair(ctx, opt, nodes, func(p etcdPair) error {
			for _, s := range p {
				if err := s.each(keys, func(c *clientv3.Client, i int) error { _, err := c.Put(ctx, names[i], etcdValue); return err }); err != nil {
					return err
				}
			}
			for _, call := range etcdCalls {
				more, err := p.compare(ctx, opt, call, nodes)
				if rows = append(rows, more...); err != nil {
					return err
				}
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	memory, err := benchEtcdMemory(ctx, opt)
	if err != nil || opt.baseline == "" {
		return append(rows, memory...), err
	}
	native, err := benchNativePuts(ctx, opt)
	return slices.Concat(rows, memory, native), err
}

func etcdRules(opt options) (rules []gate.Rule) {
	sizes, _ := kvSizes(opt)
	for _, nodes := range sizes {
		for _, call := range etcdCalls {
			rules = append(rules, some(etcdRow(call, nodes), "op/s"))
		}
	}
	return append(rules, ahead(etcdRow(etcdCalls[0], 1), "op/s"))
}

// benchNativePuts compares puts of config entries with those of an earlier build.
func benchNativePuts(ctx context.Context, opt options) ([]measure.Row, error) {
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	defer group.Close()
	var sides [2]side
	for i, binary := range []string{opt.binary, opt.baseline} {
		region, err := group.StartRegionAt(ctx, binary, 1, procs.Place{Name: fmt.Sprintf("dc%d", i+1)})
		if err != nil {
			return nil, err
		}
		if sides[i], err = ourSide(region.Leader); err != nil {
			return nil, err
		}
		if err := sides[i].fill(ctx); err != nil {
			return nil, err
		}
	}
	var rates [2][]float64
	for turn := range 8 * opt.rounds {
		i := (turn + 1) / 2 % 2
		x := sides[i].load(ctx, &sides[i].put, etcdClients, opt.round/2, func() int { return rand.IntN(keys) })
		if x.Errors > 0 {
			return nil, x.LastError
		}
		rates[i] = append(rates[i], x.PerSecond())
	}
	return []measure.Row{measure.NewRow("native put n=1", "op/s", measure.Median(rates[0]), measure.Median(rates[1]), "baseline", 0, "")}, nil
}
