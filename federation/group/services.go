package group

import (
	"cmp"
	"context"
	"encoding/json"
	"sync"
	"time"

	"supercluster/api/server"
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/live"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyring"
	"supercluster/secrets/store"
)

// spreadWithin bounds the wait for a replica that seems to be alive.
const spreadWithin = time.Second

// Base is what the services of a replica are built on.
type Base struct {
	Store   *region.Region
	Views   *live.Runner
	Ring    *keyring.Ring
	Secrets *store.Store
	// HoldsKeys is false in a witness.
	HoldsKeys func() bool
	// Serves reports whether the group has the data of a namespace.
	Serves func(registry.NamespaceKey) bool
	// Server returns the API server of the replica. It is not nil while the parts of Services run.
	Server func() *server.Server
}

// Services are the tasks that work on secrets, certificates and tokens, as they do in a region.
type Services struct {
	Parts []lifecycle.Part
	// Configure connects them to the API server of the replica.
	Configure func(*server.Config)
}

// addServices creates the key ring of a replica, and all that depends on it.
func (r *replica) addServices() (err error) {
	h := r.host
	r.roots.known, r.roots.current = map[string]*envelope.Key{}, keyring.Keys{Managed: true, Problem: errLostRoot}
	// The ring has no log, because a witness is meant to be sealed. The status reports a member that is.
	r.ring = keyring.New(keyring.Config{Region: r.store, Load: r.roots.load, Node: h.cfg.Node, Peers: keyHolders{r}, View: r.views.View})
	r.data = transfer.Store{Region: r.store, View: r.views.View, Secrets: store.New(r.store, r.views, r.ring), Envelope: r.ring.Envelope()}
	r.data.SealsUsers = true
	r.store.Handle(noderpc.KeyRing, r.ring.Handle)
	r.store.Handle(noderpc.GroupKeys, r.handleKeys)
	r.store.Handle(noderpc.GroupAwait, r.handleAwait)
	r.store.Handle(noderpc.GroupProof, r.handleProof)
	r.services, err = h.cfg.Services(Base{
		Store: r.store, Views: r.views, Ring: r.ring, Secrets: r.data.Secrets, Serves: r.serves, Server: r.api.Load,
		HoldsKeys: func() bool { return registry.HoldsKeys(r.members(), h.self) },
	})
	return err
}

// runRing runs the key ring once it has had a chance to get its root key.
func (r *replica) runRing(ctx context.Context, ready chan<- struct{}) error {
	first, cancel := context.WithTimeout(ctx, askWithin)
	_ = r.updateKeys(first) // keepKeys tries again
	cancel()
	close(ready)
	var keeping sync.WaitGroup
	defer keeping.Wait()
	keeping.Go(func() { r.keepKeys(ctx) })
	return r.ring.Run(ctx)
}

// spread waits until the replicas that respond have a change.
func (r *replica) spread(ctx context.Context, at record.Positions) {
	ctx, cancel := context.WithTimeout(ctx, spreadWithin)
	defer cancel()
	payload, _ := json.Marshal(at) // two numbers
	var calls sync.WaitGroup
	defer calls.Wait()
	for _, node := range r.store.Alive() {
		calls.Go(func() { _, _ = r.store.Call(ctx, node, noderpc.GroupAwait, payload) }) // the change is committed in any case
	}
}

func (r *replica) handleAwait(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	var at record.Positions
	if json.Unmarshal(payload, &at) != nil {
		return nil, fault.New(fault.Invalid, "the positions are malformed")
	}
	ctx, cancel := context.WithTimeout(ctx, spreadWithin)
	defer cancel()
	return nil, r.views.Wait(ctx, at)
}

// Running returns the server of the replica, or nil.
func (h *Host) Running() *server.Server {
	if r := h.replica.Load(); r != nil {
		return r.api.Load()
	}
	return nil
}

// Server returns the server of the replica, or why there is none.
func (h *Host) Server() (*server.Server, error) {
	r, err := h.serving()
	if err != nil {
		return nil, err
	}
	if api := r.api.Load(); api != nil {
		return api, nil
	}
	return nil, errStopping
}

// Secrets returns the secrets of the group, for a namespace that this region's store does not serve.
func (h *Host) Secrets(ns registry.NamespaceKey) (*store.Store, error) {
	_, err := h.ServerFor(ns)
	if r := h.replica.Load(); err == nil && r != nil {
		return r.data.Secrets, nil
	}
	return nil, cmp.Or(err, error(errStopping))
}

// Unreadable describes the secrets and transit keys of the group that this server cannot read. Problems reports a replica that is
// sealed or does not run.
func (h *Host) Unreadable(ctx context.Context) ([]string, error) {
	r := h.replica.Load()
	if r == nil || r.api.Load() == nil || !registry.HoldsKeys(r.members(), h.self) || r.ring.LocksData() {
		return nil, nil
	}
	return r.data.Unreadable(ctx)
}
