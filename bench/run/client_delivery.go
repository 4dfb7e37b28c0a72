package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"supercluster/bench/measure"
	"supercluster/client"
)

var deliverySizes = []int{1, 1000}

func deliveryRow(nodes, clients int) string {
	return fmt.Sprintf("write until cached, n=%d c=%d", nodes, clients)
}

// audience is a set of clients that watch one entry, each over its own connection to the leader.
type audience struct {
	size    int
	put     func(ctx context.Context, n int) error
	clients []io.Closer
	// wanted is the value of the current write, and missing counts the clients that lack it.
	wanted, missing atomic.Int64
	complete        chan time.Time
}

func newAudience(size int) *audience { return &audience{size: size, complete: make(chan time.Time, 1)} }

// received records that a client has decoded a value.
func (a *audience) received(value limits) {
	if int64(value.Max) == a.wanted.Load() && a.missing.Add(-1) == 0 {
		a.complete <- time.Now()
	}
}

// write returns the time from the start of a write until the last client has decoded it.
func (a *audience) write(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	a.missing.Store(int64(a.size))
	n, start := a.wanted.Add(1), time.Now()
	if err := a.put(ctx, int(n)); err != nil {
		return 0, err
	}
	select {
	case end := <-a.complete:
		return end.Sub(start), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("%d of %d clients did not receive a write", a.missing.Load(), a.size)
	}
}

func (a *audience) close() {
	for _, c := range a.clients {
		_ = c.Close() // the servers are discarded
	}
}

func (a *audience) joinOurs(ctx context.Context, address string) error {
	for i := range a.size + 1 {
		c, err := client.New(client.Config{Servers: []string{address}})
		if err != nil {
			return err
		}
		a.clients = append(a.clients, c)
		if i == 0 {
			a.put = func(ctx context.Context, n int) error { return putLimits(ctx, c, n) }
			err = a.put(ctx, -1)
		} else {
			// A validator runs between decoding a value and storing it, which is where etcd's side is measured.
			_, err = client.Watch[limits](ctx, c, limitsName, client.Validate(func(value limits) error {
				a.received(value)
				return nil
			}))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *audience) joinEtcd(ctx context.Context, address string) error {
	for i := range a.size + 1 {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{address}})
		if err != nil {
			return err
		}
		a.clients = append(a.clients, c)
		if i == 0 {
			a.put = func(ctx context.Context, n int) error {
				_, err := c.Put(ctx, limitsName, limitsJSON(n))
				return err
			}
			continue
		}
		changes := c.Watch(ctx, limitsName, clientv3.WithCreatedNotify())
		if created := <-changes; !created.Created {
			return errors.Join(errors.New("etcd did not create a watch"), created.Err())
		}
		go a.decode(changes)
	}
	return nil
}

// decode does for an etcd watch what a handle does.
func (a *audience) decode(changes clientv3.WatchChan) {
	for response := range changes {
		for _, event := range response.Events {
			var value limits
			if json.Unmarshal(event.Kv.Value, &value) == nil {
				a.received(value)
			}
		}
	}
}

// delivery writes to each side in turn, in alternating order.
func delivery(ctx context.Context, opt options, s *stage, nodes, clients int) ([]measure.Row, error) {
	sides := [2]*audience{newAudience(clients), newAudience(clients)}
	defer sides[0].close()
	defer sides[1].close()
	if err := errors.Join(sides[0].joinOurs(ctx, s.ours.address), sides[1].joinEtcd(ctx, s.etcd.address)); err != nil {
		return nil, err
	}
	const warmUp = 20
	writes := opt.rounds * max(50, 500/clients)
	var took [2][]time.Duration
	for i := range warmUp + writes {
		for _, side := range []int{i % 2, 1 - i%2} {
			d, err := sides[side].write(ctx)
			if err != nil {
				return nil, err
			}
			if i >= warmUp {
				took[side] = append(took[side], d)
			}
			time.Sleep(d) // so that the followers of one side are idle when the other is measured
		}
	}
	slices.Sort(took[0])
	slices.Sort(took[1])
	var rows []measure.Row
	for _, p := range []float64{50, 99} {
		ours, etcd := measure.Percentile(took[0], p).Seconds()*1e3, measure.Percentile(took[1], p).Seconds()*1e3
		rows = append(rows, measure.NewRow(deliveryRow(nodes, clients), fmt.Sprintf("ms p%.0f", p), ours, etcd, "etcd watch", 0, ""))
	}
	rows[0].Bound = rows[0].Peer / float64(min(clients, 2)) // as fast for one client, twice as fast for many
	return rows, nil
}
