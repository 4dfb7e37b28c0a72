package main

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"supercluster/bench/measure"
)

// benchEtcdMemory measures the resident memory of one new server with many watchers and leases.
func benchEtcdMemory(ctx context.Context, opt options) (rows []measure.Row, err error) {
	watchers, leases := keys, 100_000
	if opt.quick {
		watchers, leases = watchers/10, leases/10
	}
	err = withEtcdPair(ctx, opt, 1, func(p etcdPair) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
		defer cancel()
		for _, step := range []struct {
			name string
			run  func(*etcdServer) error
		}{
			{"idle", func(*etcdServer) error { return nil }},
			{fmt.Sprintf("%d watchers", watchers), func(s *etcdServer) error { return s.watchAll(ctx, watchers) }},
			{fmt.Sprintf("and %d leases", leases), func(s *etcdServer) error { return s.leaseAll(ctx, leases) }},
		} {
			var resident [2]float64
			for i, s := range p {
				if err := step.run(s); err != nil {
					return fmt.Errorf("%s on %s: %w", step.name, s.process.Name, err)
				}
				resident[i] = float64(s.process.RSS()) / (1 << 20)
			}
			rows = append(rows, measure.NewRow(step.name, "MiB", resident[0], resident[1], "etcd", 0, ""))
		}
		return nil
	})
	return rows, err
}

// watchAll opens a watcher for each of n keys, until ctx ends, and checks that each receives a put.
func (s *etcdServer) watchAll(ctx context.Context, n int) error {
	return s.each(n, func(c *clientv3.Client, i int) error {
		events := c.Watch(ctx, names[i], clientv3.WithCreatedNotify())
		if created := <-events; !created.Created || created.Err() != nil {
			return fmt.Errorf("the watcher of %s was not created: %w", names[i], created.Err())
		}
		if _, err := c.Put(ctx, names[i], etcdValue); err != nil {
			return err
		}
		if got := <-events; len(got.Events) != 1 {
			return fmt.Errorf("the watcher of %s received %d events", names[i], len(got.Events))
		}
		return nil
	})
}

// leaseAll grants n leases with one key each, and renews each once.
func (s *etcdServer) leaseAll(ctx context.Context, n int) error {
	const ttl = 3600
	ids := make([]int64, n)
	if err := s.each(n, func(c *clientv3.Client, i int) error {
		lease, err := c.Grant(ctx, ttl)
		if err != nil {
			return err
		}
		ids[i] = int64(lease.ID)
		_, err = c.Put(ctx, fmt.Sprintf("leased/%06d", i), etcdValue, clientv3.WithLease(lease.ID))
		return err
	}); err != nil {
		return err
	}
	return s.each(etcdClients, func(c *clientv3.Client, caller int) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := clientv3.RetryLeaseClient(c).LeaseKeepAlive(ctx)
		for i := caller; err == nil && i < n; i += etcdClients {
			var resp *etcdserverpb.LeaseKeepAliveResponse
			if err = stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: ids[i]}); err == nil {
				resp, err = stream.Recv()
			}
			if err == nil && resp.GetTTL() != ttl {
				err = fmt.Errorf("lease %x was renewed for %d s", ids[i], resp.GetTTL())
			}
		}
		return err
	})
}
