//go:build integration

package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/wait"
)

// longTTL, in milliseconds, exceeds patience, so that no wait of a scenario ends by an expiry.
const longTTL = 600_000

// emits waits until the events of a handle are the given ones.
func (d *driver) emits(handle string, want ...any) error {
	var texts []string
	for _, value := range want {
		texts = append(texts, encode(value))
	}
	return wait.Poll(context.Background(), patience, pollInterval, func() error {
		if got := d.changesOf(handle); !slices.Equal(got, texts) {
			return fmt.Errorf("%s has the events %v, want %v; reported errors: %.1000s", handle, got, texts, encode(d.reported()))
		}
		return nil
	})
}

// queue returns the holders of a lock, followed by its waiters.
func queue(via *client.Client, name string) ([]*pb.Contender, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	r, err := pb.NewLockServiceClient(via).GetLock(ctx, &pb.GetLockRequest{Tenant: tenant, Name: name})
	return slices.Concat(r.GetLock().GetHolders(), r.GetLock().GetWaiters()), err
}

// contenders checks the length of the queue of a lock, without waiting.
func (r *region) contenders(name string, want int) error {
	all, err := queue(r.admin, name)
	if err == nil && len(all) != want {
		return fmt.Errorf("%s has the contenders %v, want %d", name, all, want)
	}
	return err
}

// enqueue starts a request for a lock, and returns its place in the queue once it has one.
func (r *region) enqueue(t *testing.T, d *driver, name, handle string, more object) (added *pb.Contender) {
	t.Helper()
	before, err := queue(r.admin, name)
	must(t, err)
	must(t, d.call(with(object{"op": "acquire", "name": name, "handle": handle, "ttl_ms": longTTL}, more), nil))
	must(t, wait.Poll(context.Background(), patience, pollInterval, func() error {
		all, err := queue(r.admin, name)
		if len(all) <= len(before) {
			return errors.Join(err, fmt.Errorf("%s: %s has not joined the queue: %v", d.name, handle, d.changesOf(handle)))
		}
		added = all[len(before)]
		return nil
	}))
	return added
}

// perDriver runs a test for each driver concurrently, with a lock name of its own.
func (f fleet) perDriver(t *testing.T, prefix string, run func(t *testing.T, d *driver, name string)) {
	t.Helper()
	f.each(t, func(d *driver) error {
		t.Run(d.name, func(t *testing.T) { run(t, d, prefix+d.name) })
		return nil
	})
}

// locks lets the threads or tasks of one process contend for a lock.
func (s *suite) locks(t *testing.T) {
	// The name has characters that are special in the path of a URL.
	s.clients.perDriver(t, "app/locks//../a b?%é:", func(t *testing.T, d *driver, name string) {
		first := s.enqueue(t, d, name, "first", nil)
		must(t, d.emits("first", first.GetToken()))

		// Each way of giving up has left the queue when it returns.
		must(t, d.returns(0, object{"op": "try_acquire", "handle": "try", "name": name}))
		must(t, s.contenders(name, 1))
		must(t, d.call(object{"op": "acquire", "handle": "timed", "name": name, "ttl_ms": longTTL, "timeout_ms": 200}, nil))
		must(t, d.emits("timed", "deadline"))
		must(t, s.contenders(name, 1))
		s.enqueue(t, d, name, "canceled", nil)
		must(t, d.call(object{"op": "close", "handle": "canceled"}, nil))
		must(t, d.emits("canceled", "canceled"))
		must(t, s.contenders(name, 1))

		// A waiter whose lease ends does not take that for the lock, and joins the queue again.
		revoked := s.enqueue(t, d, name, "second", nil)
		_, err := pb.NewLeaseServiceClient(s.admin).RevokeLease(t.Context(), &pb.RevokeLeaseRequest{Tenant: tenant, Id: revoked.GetLease()})
		must(t, err)
		must(t, wait.Poll(context.Background(), patience, pollInterval, func() error { return s.contenders(name, 2) }))
		all, err := queue(s.admin, name)
		must(t, errors.Join(err, d.emits("second"), fenced(d, name, first.GetToken(), true), fenced(d, name, all[1].GetToken(), false)))

		key := &pb.KeyRange{Key: fmt.Appendf(nil, "%s/%x", name, first.GetLease())}
		_, err = pb.NewKVServiceClient(s.admin).DeleteKeys(t.Context(), &pb.DeleteKeysRequest{Tenant: tenant, Delete: &pb.KeyDelete{Range: key}})
		must(t, err)
		must(t, errors.Join(d.emits("first", first.GetToken(), "lost"), d.emits("second", all[1].GetToken())))
		must(t, errors.Join(d.returns(false, object{"op": "held", "handle": "first"}), fenced(d, name, first.GetToken(), false)))

		// The late release of a lost lock leaves the next holder alone.
		must(t, d.call(object{"op": "release", "handle": "first"}, nil))
		must(t, errors.Join(d.returns(true, object{"op": "held", "handle": "second"}), fenced(d, name, all[1].GetToken(), true)))
		must(t, d.call(object{"op": "release", "handle": "second"}, nil))
		must(t, errors.Join(s.contenders(name, 0), d.emits("second", all[1].GetToken())))
	})
}

// fenced checks that each kind of fenced write accepts a token, or that each rejects it.
func fenced(d *driver, lock string, token uint64, valid bool) error {
	command := object{"lock": lock, "token": token, "key": []byte("app/fenced/" + d.name), "data": []byte("1"), "name": "app/out/fenced/" + d.name, "value": 1}
	var errs []error
	for _, op := range []string{"key_put", "key_delete", "fenced_put", "fenced_delete"} {
		if command["op"] = op; valid {
			errs = append(errs, d.call(command, nil))
		} else {
			errs = append(errs, d.fails("conflict", command))
		}
	}
	if valid {
		errs = append(errs, d.fails("not-found", command))
	}
	return errors.Join(errs...)
}

// semaphores fills a semaphore from one process, and then closes the client.
func (s *suite) semaphores(t *testing.T) {
	s.connect(t, nil).perDriver(t, "app/semaphores/", func(t *testing.T, d *driver, name string) {
		two := object{"permits": 2}
		a, b, c := s.enqueue(t, d, name, "a", two), s.enqueue(t, d, name, "b", two), s.enqueue(t, d, name, "c", two)
		must(t, errors.Join(d.emits("a", a.GetToken()), d.emits("b", b.GetToken()), fenced(d, name, b.GetToken(), true)))
		must(t, errors.Join(d.fails("conflict", object{"op": "try_acquire", "handle": "d", "name": name, "permits": 3}), d.emits("c")))
		must(t, d.call(object{"op": "release", "handle": "b"}, nil))
		must(t, d.emits("c", c.GetToken()))
		s.enqueue(t, d, name, "e", two)
		must(t, d.stop())
		must(t, s.contenders(name, 0))
	})
}

// elections passes the leadership through all libraries, while all of them observe it.
func (s *suite) elections(t *testing.T) {
	const name = "app/election"
	clients := s.clients
	clients.each(t, func(d *driver) error { return d.call(object{"op": "observe", "handle": "observer", "name": name}, nil) })
	var history []any
	leads := func(value string) {
		t.Helper()
		history = append(history, value)
		clients.each(t, func(d *driver) error {
			return errors.Join(d.emits("observer", history...), d.returns(value, object{"op": "leader", "name": name}))
		})
	}
	leads("none")
	var places []*pb.Contender
	for _, d := range clients {
		places = append(places, s.enqueue(t, d, name, "candidate", object{"op": "campaign", "value": d.name}))
	}
	for i, d := range clients {
		leads(d.name)
		must(t, d.emits("candidate", places[i].GetToken()))
		must(t, d.call(object{"op": "proclaim", "handle": "candidate", "value": d.name + " ready"}, nil))
		leads(d.name + " ready")
		must(t, d.returns(true, object{"op": "held", "handle": "candidate"}))
		must(t, d.call(object{"op": "release", "handle": "candidate"}, nil))
	}
	leads("none")
}

// lockFailover freezes the server of holders and waiters, and then kills it.
func (s *suite) lockFailover(t *testing.T) {
	const ttl = 9 * time.Second
	leader := s.leader(t)
	victim, healthy := (leader+1)%len(s.nodes), &region{admin: s.nodes[leader].admin}
	clients := s.connect(t, s.startingWith(victim))
	holders, waiters := map[*driver]*pb.Contender{}, map[*driver]*pb.Contender{}
	for _, d := range clients {
		holders[d] = healthy.enqueue(t, d, "app/failover/"+d.name, "holder", object{"ttl_ms": ttl.Milliseconds()})
		waiters[d] = healthy.enqueue(t, d, "app/failover/"+d.name, "waiter", nil)
		must(t, d.emits("holder", holders[d].GetToken()))
	}
	must(t, wait.Poll(context.Background(), patience, pollInterval, s.nodes[victim].process.Pause))
	frozen := time.Now()
	clients.eventually(t, func(d *driver) error {
		asked := time.Now()
		r, err := pb.NewLeaseServiceClient(healthy.admin).GetLease(t.Context(), &pb.GetLeaseRequest{Tenant: tenant, Id: holders[d].GetLease()})
		if renewed := asked.Add(r.GetLease().GetRemaining().AsDuration() - ttl); err == nil && renewed.Before(frozen.Add(time.Second)) {
			return errors.New("no keep-alive has reached another server")
		}
		return err
	})
	must(t, s.nodes[victim].process.Kill())
	clients.each(t, func(d *driver) error {
		return errors.Join(
			d.returns(true, object{"op": "held", "handle": "holder"}),
			d.call(object{"op": "release", "handle": "holder"}, nil),
			d.emits("waiter", waiters[d].GetToken()), // the token is the position in the queue
		)
	})
	s.recoverNodes(t)
}

// leaseLoss freezes all servers, so that only its clock can tell a client that it has lost a lock.
func (s *suite) leaseLoss(t *testing.T) {
	clients := s.clients
	clients.each(t, func(d *driver) error {
		return d.call(object{"op": "acquire", "handle": "holder", "name": "app/loss/" + d.name, "ttl_ms": 2000}, nil)
	})
	seen := func(n int) func(*driver) error {
		return func(d *driver) error {
			if got := d.changesOf("holder"); len(got) < n || n == 2 && got[1] != encode("lost") {
				return fmt.Errorf("has the events %v", got)
			}
			return nil
		}
	}
	clients.eventually(t, seen(1))
	for _, n := range s.nodes {
		must(t, wait.Poll(context.Background(), patience, pollInterval, n.process.Pause))
	}
	clients.eventually(t, seen(2))
	s.recoverNodes(t)
	clients.each(t, func(d *driver) error { return d.returns(false, object{"op": "held", "handle": "holder"}) })
}
