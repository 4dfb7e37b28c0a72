package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/bench/measure"
	"supercluster/client"
	"supercluster/test/testutil/procs"
)

const (
	limitsName     = "shop/limits"
	allocationsRow = "all cached Go reads"
)

// limits is the value that the clients decode.
type limits struct {
	Max  int    `json:"max"`
	Tier string `json:"tier"`
}

func limitsJSON(n int) string { return fmt.Sprintf(`{"max":%d,"tier":"gold"}`, n) }

func putLimits(ctx context.Context, c *client.Client, n int) error {
	_, err := pb.NewConfigServiceClient(c).PutConfig(ctx, &pb.PutConfigRequest{
		Config: &pb.Config{Name: limitsName, Value: []byte(limitsJSON(n)), Format: pb.Format_FORMAT_JSON},
	})
	return err
}

// cachedRead is one way to read from the Go client. Its loop returns how many of n reads found the
// expected value, which also keeps the compiler from removing them.
type cachedRead struct {
	name   string
	target float64 // nanoseconds
	loop   func(n int) (found int)
}

// cachedReads compares reads from the memory of the Go client with reads over the network.
func cachedReads(ctx context.Context, opt options, s *stage) ([]measure.Row, error) {
	c, err := client.New(client.Config{Servers: []string{s.ours.address}})
	if err != nil {
		return nil, err
	}
	defer func() { _ = c.Close() }()
	if err := errors.Join(s.ours.fill(ctx), putLimits(ctx, c, 1), putFlagAndService(ctx, c)); err != nil {
		return nil, err
	}
	reads, err := openReads(ctx, c)
	if err != nil {
		return nil, err
	}
	etcd, err := etcdRead(ctx, opt, s)
	if err != nil {
		return nil, err
	}
	cache, err := redisRead(ctx, opt, s.group)
	if err != nil {
		return nil, err
	}
	var rows []measure.Row
	allocations := measure.Row{Name: allocationsRow, Unit: "allocations", Count: true}
	for _, read := range reads {
		took, allocated, err := read.measure(opt.rounds + 1)
		if err != nil {
			return nil, err
		}
		row := measure.NewRow("cached: "+read.name, "ns", took, etcd, "network: etcd Get", 0, "")
		row.Bound = read.target
		rows = append(rows, row)
		allocations.Ours += allocated
	}
	rate, err := readsWhileChanging(ctx, opt, c, reads[0])
	return append(rows,
		measure.NewRow(rows[0].Name, "ns", rows[0].Ours, cache, "network: Redis GET", 0, ""), allocations,
		measure.NewRow("cached: Go reads, two cores, changing values", "million/s", rate/1e6, 0, "", 320, "target"),
	), err
}

func putFlagAndService(ctx context.Context, c *client.Client) error {
	_, err := pb.NewResourceServiceClient(c).PutResource(ctx, &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Flag{
		Flag: &pb.Flag{Name: "checkout", DefaultVariant: "on", Variants: map[string]*structpb.Value{"on": structpb.NewBoolValue(true)}},
	}}})
	for port := uint32(8000); port < 8010 && err == nil; port++ {
		_, err = pb.NewRegistryServiceClient(c).RegisterInstance(ctx, &pb.RegisterInstanceRequest{
			Instance: &pb.Instance{Service: "web", Address: "127.0.0.1", Port: port},
		})
	}
	return err
}

func openReads(ctx context.Context, c *client.Client) ([]cachedRead, error) {
	handle, err := client.Watch[limits](ctx, c, limitsName)
	entries, err2 := client.WatchPrefix[string](ctx, c, "bench/")
	flags, err3 := c.Flags(ctx)
	_, err4 := c.Lookup(ctx, "web")
	if err := errors.Join(err, err2, err3, err4); err != nil {
		return nil, err
	}
	checkout := flags.Bool("checkout", false)
	return []cachedRead{
		{"Go handle", 5, func(n int) (found int) {
			for range n {
				if handle.Get().Max > 0 {
					found++
				}
			}
			return found
		}},
		{"Go by name, 10,000 entries", 60, func(n int) (found int) {
			for i := range n {
				if value, _ := entries.Get(names[i%keys]); len(value) == valueSize {
					found++
				}
			}
			return found
		}},
		{"Go flag without rules", 10, func(n int) (found int) {
			for range n {
				if checkout.Get() {
					found++
				}
			}
			return found
		}},
		{"Go service lookup", 100, func(n int) (found int) {
			for range n {
				if service, err := c.Lookup(ctx, "web"); err == nil && len(service.Endpoints) == 10 {
					found++
				}
			}
			return found
		}},
	}, nil
}

// measure returns the median nanoseconds of a read, and its allocations. Those are rounded down,
// because the client also receives heartbeats.
func (r cachedRead) measure(rounds int) (nanoseconds, allocations float64, err error) {
	const n = 20_000_000
	var took []float64
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range rounds {
		start := time.Now()
		if found := r.loop(n); found != n {
			return 0, 0, fmt.Errorf("%s: %d of %d reads found the value", r.name, found, n)
		}
		took = append(took, float64(time.Since(start))/n)
	}
	runtime.ReadMemStats(&after)
	return measure.Median(took), float64((after.Mallocs - before.Mallocs) / uint64(rounds*n)), nil
}

// readsWhileChanging returns the reads per second of two goroutines, while a third writes the entry
// as often as it can.
func readsWhileChanging(ctx context.Context, opt options, c *client.Client, read cachedRead) (float64, error) {
	var total atomic.Int64
	var readers sync.WaitGroup
	start := time.Now()
	for range 2 {
		readers.Go(func() {
			for time.Since(start) < opt.round {
				total.Add(int64(read.loop(100_000)))
				runtime.Gosched() // lets the writer and the stream run
			}
		})
	}
	var err error
	for n := 2; err == nil && time.Since(start) < opt.round; n++ {
		err = putLimits(ctx, c, n)
	}
	readers.Wait()
	return float64(total.Load()) / time.Since(start).Seconds(), err
}

// networkRead returns the median nanoseconds of sequential reads, which must return the limits.
func networkRead(opt options, read func() (string, error)) (float64, error) {
	var took []float64
	for begin := time.Now(); time.Since(begin) < opt.round; {
		start := time.Now()
		if value, err := read(); err != nil || value != limitsJSON(1) {
			return 0, errors.Join(fmt.Errorf("a network read returned %q", value), err)
		}
		took = append(took, float64(time.Since(start)))
	}
	return measure.Median(took), nil
}

func etcdRead(ctx context.Context, opt options, s *stage) (float64, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{s.etcd.address}})
	if err != nil {
		return 0, err
	}
	defer func() { _ = c.Close() }()
	if _, err := c.Put(ctx, limitsName, limitsJSON(1)); err != nil {
		return 0, err
	}
	return networkRead(opt, func() (string, error) {
		r, err := c.Get(ctx, limitsName, clientv3.WithSerializable())
		if err != nil || len(r.Kvs) == 0 {
			return "", err
		}
		return string(r.Kvs[0].Value), nil
	})
}

func redisRead(ctx context.Context, opt options, group *procs.Group) (float64, error) {
	server, address, err := startRedis(ctx, group, opt)
	if err != nil {
		return 0, err
	}
	defer server.Stop()
	c := redis.NewClient(&redis.Options{Addr: address})
	defer func() { _ = c.Close() }()
	stored := func(ctx context.Context) bool { return c.Set(ctx, limitsName, limitsJSON(1), 0).Err() == nil }
	if err := procs.WaitUntil(ctx, "redis", stored, server); err != nil {
		return 0, err
	}
	return networkRead(opt, func() (string, error) { return c.Get(ctx, limitsName).Result() })
}
