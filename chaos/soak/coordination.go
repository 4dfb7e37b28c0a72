package soak

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/client/flags"
)

// addStoreProbes adds what applications do besides writing: watches, locks, leases, flags and denied requests.
func (r *run) addStoreProbes(ctx context.Context) error {
	for _, u := range r.users() {
		for feature, watcher := range map[string]*user{"watches": u, "federation": u.in(u.region.next())} {
			if err := r.addWatch(ctx, feature, u, watcher); err != nil {
				return err
			}
		}
		if err := r.addFlags(ctx, u); err != nil {
			return err
		}
		r.addEtcdWatch(ctx, u)
		r.add("locks", u, 2*time.Second, u.lock)
		r.add("leases", u, 2*time.Second, u.lease)
		r.add("Consul sessions", u, 2*time.Second, u.consulSession)
		r.add("Consul blocking queries", u, 2*time.Second, u.consulBlockingQuery)
		r.add("access control", u, 2*time.Second, func(ctx context.Context, _ int) error {
			_, err := pb.NewConfigServiceClient(u).ListConfigs(ctx, &pb.ListConfigsRequest{Tenant: u.otherTenant()})
			if !errors.Is(err, client.ErrDenied) {
				return errors.Join(errors.New("reading another tenant was not denied"), err)
			}
			return nil
		})
	}
	return nil
}

// addWatch writes an entry that has a schema, and waits until the handle of a watcher has the value.
func (r *run) addWatch(ctx context.Context, feature string, writer, watcher *user) error {
	name := writer.region.Name + "/" + feature
	schema := fmt.Sprintf("{kind: schema, tenant: %s, name: %s-%s, prefix: %s, document: 'type: integer'}", writer.tenant, writer.region.Name, feature, name)
	if err := apply(ctx, writer.region.Conns[0], schema); err != nil {
		return err
	}
	handle, err := client.Watch[int](ctx, watcher.Client, name, client.Default(0))
	if err != nil {
		return err
	}
	r.add(feature, writer, 2*time.Second, func(ctx context.Context, n int) error {
		if _, err := writer.PutJSON(ctx, name, n); err != nil {
			return err
		}
		return becomes(ctx, n, func() (int, error) { return handle.Get(), nil })
	})
	return nil
}

// addFlags changes a flag, and evaluates it in the library and with OFREP.
func (r *run) addFlags(ctx context.Context, u *user) error {
	set, err := u.Flags(ctx)
	if err != nil {
		return err
	}
	flag := set.Int(u.region.Name, 0)
	r.add("flags", u, 2*time.Second, func(ctx context.Context, n int) error {
		if err := apply(ctx, u, fmt.Sprintf("{kind: flag, tenant: %s, name: %s, variants: {only: %d}, default_variant: only}", u.tenant, u.region.Name, n)); err != nil {
			return err
		}
		if err := becomes(ctx, int64(n), func() (int64, error) { return flag.For(flags.Context{}), nil }); err != nil {
			return err
		}
		got, err := u.fetch(ctx, "http", http.MethodPost, "/ofrep/v1/evaluate/flags/"+u.region.Name, `{"context": {"targetingKey": "ann"}}`)
		return got.is(err, http.StatusOK)
	})
	return nil
}

// addEtcdWatch keeps one watch open for the whole run, and waits until it delivers each put.
func (r *run) addEtcdWatch(ctx context.Context, u *user) {
	var seen atomic.Int64
	go func() { // it ends with ctx
		for changes := range u.etcd.Watch(ctx, "watched") {
			for _, event := range changes.Events {
				seen.Store(event.Kv.ModRevision)
			}
		}
	}()
	r.add("etcd watches", u, 2*time.Second, func(ctx context.Context, _ int) error {
		lease, err := u.etcd.Grant(ctx, 5) // it is left to expire
		if err != nil {
			return err
		}
		put, err := u.etcd.Put(ctx, "watched", "x", clientv3.WithLease(lease.ID))
		if err != nil {
			return err
		}
		return becomes(ctx, true, func() (bool, error) { return seen.Load() >= put.Header.Revision, nil })
	})
}

// lock takes a lock, writes under it, and checks that its token is rejected after the release.
func (u *user) lock(ctx context.Context, _ int) error {
	lock, err := u.Acquire(ctx, "lock", client.LockTTL(5*time.Second))
	if err != nil {
		return err
	}
	_, err = u.PutKey(ctx, "fenced", nil, lock.Fence())
	if err := errors.Join(err, lock.Release(ctx)); err != nil {
		return err
	}
	if _, err = u.PutKey(ctx, "fenced", nil, lock.Fence()); !errors.Is(err, client.ErrConflict) {
		return errors.Join(errors.New("the token of a released lock was not rejected"), err)
	}
	return nil
}

// lease checks that revoking a lease deletes its key.
func (u *user) lease(ctx context.Context, _ int) error {
	lease, err := u.Grant(ctx, 10*time.Second)
	if err != nil {
		return err
	}
	_, err = u.PutKey(ctx, "leased", nil, client.WithLease(lease.ID()))
	if err := errors.Join(err, lease.Revoke(ctx)); err != nil {
		return err
	}
	if _, err = u.GetKey(ctx, "leased"); !errors.Is(err, client.ErrNotFound) {
		return errors.Join(errors.New("the key of a revoked lease is not gone"), err)
	}
	return nil
}

// consulSession takes a lock with a new session, and leaves the session to expire.
func (u *user) consulSession(ctx context.Context, n int) error {
	got, err := u.fetch(ctx, "http", http.MethodPut, "/v1/session/create", `{"TTL": "10s", "Behavior": "delete", "LockDelay": "0s", "NodeChecks": []}`)
	if err := got.is(err, http.StatusOK); err != nil {
		return err
	}
	var session struct{ ID string }
	if err := json.Unmarshal(got.body, &session); err != nil {
		return err
	}
	got, err = u.fetch(ctx, "http", http.MethodPut, fmt.Sprintf("/v1/kv/sessions/%d?acquire=%s", n, session.ID), "")
	return expect(strings.TrimSpace(string(got.body)), "true", got.is(err, http.StatusOK))
}

// consulBlockingQuery checks that a put ends a blocking query.
func (u *user) consulBlockingQuery(ctx context.Context, n int) error {
	const path = "/v1/kv/blocking"
	got, err := u.fetch(ctx, "http", http.MethodGet, path, "")
	if err := got.is(err, http.StatusOK, http.StatusNotFound); err != nil {
		return err
	}
	value, woken := fmt.Sprint(n), make(chan error, 1)
	go func() {
		changed, err := u.fetch(ctx, "http", http.MethodGet, path+"?raw&index="+got.header.Get("X-Consul-Index"), "")
		woken <- expect(string(changed.body), value, changed.is(err, http.StatusOK))
	}()
	put, err := u.fetch(ctx, "http", http.MethodPut, path, value)
	return errors.Join(put.is(err, http.StatusOK), <-woken)
}
