package main

import (
	"cmp"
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

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/gate"
	"supercluster/bench/internal/profile"
	"supercluster/bench/measure"
	"supercluster/client"
	"supercluster/test/testutil/cputime"
	"supercluster/test/testutil/procs"
)

const (
	clientPutsRow        = "put through the Go client n=3 c=256"
	clientPutsNodes      = 3
	clientPutsGoroutines = 256
)

var clientPutsUnits = [...]string{"op/s", "us p50", "us p99", "us CPU", "us client CPU"}

// clientWriter is one Go client with default settings, connected to the leader of its servers.
type clientWriter struct {
	servers []*procs.Process
	put     func(key string) error
}

// load runs closed loops of puts, and returns a figure for each of clientPutsUnits.
func (w clientWriter) load(run time.Duration) ([len(clientPutsUnits)]float64, error) {
	took, errs := make([][]time.Duration, clientPutsGoroutines), make([]error, clientPutsGoroutines)
	began, servers, own := time.Now(), cpuOf(w.servers), cputime.Used()
	var callers sync.WaitGroup
	for i := range clientPutsGoroutines {
		callers.Go(func() {
			for start := time.Now(); start.Sub(began) < run && errs[i] == nil; start = time.Now() {
				errs[i] = w.put(names[rand.IntN(keys)])
				took[i] = append(took[i], time.Since(start))
			}
		})
	}
	callers.Wait()
	elapsed, servers, own := time.Since(began), cpuOf(w.servers)-servers, cputime.Used()-own
	x := measure.Summary(slices.Concat(took...), elapsed)
	perPut := func(d time.Duration) float64 { return float64(d) / 1e3 / float64(max(x.Operations, 1)) }
	return [...]float64{x.PerSecond(), float64(x.P50) / 1e3, float64(x.P99) / 1e3, perPut(servers), perPut(own)}, cmp.Or(errs...)
}

// benchClientPuts compares our Go client, which batches writes, with etcd's, which does not.
func benchClientPuts(ctx context.Context, opt options) ([]measure.Row, error) {
	if opt.quick {
		opt.round, opt.rounds = time.Second, 2
	}
	s, err := newStage(ctx, opt, clientPutsNodes)
	if err != nil {
		return nil, err
	}
	defer s.group.Close()
	if err := errors.Join(s.ours.fill(ctx), s.etcd.fill(ctx)); err != nil {
		return nil, err
	}
	ours, err := client.New(client.Config{Servers: []string{s.ours.address}})
	if err != nil {
		return nil, err
	}
	defer ours.Close()
	theirs, err := clientv3.New(clientv3.Config{Endpoints: []string{s.etcd.address}, Logger: zap.NewNop()})
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	value := []byte(etcdValue)
	writers := [2]clientWriter{
		{s.ours.servers, func(key string) error {
			_, err := ours.PutConfig(ctx, &pb.Config{Name: key, Value: value, Format: pb.Format_FORMAT_TEXT})
			return err
		}},
		{s.etcd.servers, func(key string) error {
			_, err := theirs.Put(ctx, key, etcdValue)
			return err
		}},
	}
	rows, err := compareClientWriters(opt, writers)
	if err != nil || opt.profile == "" {
		return rows, err
	}
	return rows, profile.UnderLoad(s.admin, filepath.Join(opt.profile, clientPutsRow), func(length time.Duration) error {
		_, err := writers[0].load(length)
		return err
	})
}

func compareClientWriters(opt options, writers [2]clientWriter) ([]measure.Row, error) {
	return alternateWithEtcd(opt, clientPutsRow, clientPutsUnits[:], func(side int, run time.Duration) ([]float64, error) {
		x, err := writers[side].load(run)
		if err != nil {
			return nil, fmt.Errorf("puts on %s: %w", writers[side].servers[0].Name, err)
		}
		return x[:], nil
	})
}

func clientPutsRules(options) []gate.Rule { return []gate.Rule{ahead(clientPutsRow, "op/s")} }
