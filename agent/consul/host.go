package consul

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"

	"supercluster/agent/consul/local"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/agentapi"
	"supercluster/api/consul/agents"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
)

// host is the agentapi.Host of the local state. A change returns once it is in the catalog, unless the
// servers are down.
type host struct {
	*Agent
	// changing is held from confirming what a change affects until it is applied.
	changing sync.Mutex
}

func originOf(r *endpoint.Request) local.Origin {
	return local.Origin{Credential: upstream.Credential{Token: r.Token}}
}

// State returns what the caller may read.
func (h *host) State(ctx context.Context, r *endpoint.Request) (agentapi.State, <-chan struct{}, error) {
	if err := h.checkNamespace(r.Namespace); err != nil {
		return agentapi.State{}, nil, err
	}
	snapshot, targets := h.state.Snapshot(), []target{nodeTarget()}
	for _, id := range slices.Sorted(maps.Keys(snapshot.Services)) {
		targets = append(targets, serviceTarget(snapshot.Services[id]))
	}
	rights, err := h.authority.rights(ctx, r, agents.Read, targets)
	if err != nil {
		return agentapi.State{}, nil, err
	}
	state, readable := agentapi.State{Node: h.node()}, map[string]bool{}
	state.Node.Datacenter = h.datacenter()
	for i, t := range targets {
		if readable[t.ID] = rights[i]&agents.Read != 0; readable[t.ID] && t.ID != "" {
			state.Services = append(state.Services, snapshot.Services[t.ID].Service)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(snapshot.Checks)) {
		if c := snapshot.Checks[id].Check; readable[c.ServiceID] {
			state.Checks = append(state.Checks, c)
		}
	}
	return state, snapshot.Changed, nil
}

// change applies a change if the request has a right on everything that it affects.
func (h *host) change(ctx context.Context, r *endpoint.Request, right agents.Rights, affected func(*local.Snapshot) []target, apply func() error) error {
	if err := h.checkNamespace(r.Namespace); err != nil {
		return err
	}
	for ctx.Err() == nil {
		targets := affected(h.state.Snapshot())
		if err := h.authority.require(ctx, r, right, targets...); err != nil {
			return err
		}
		h.changing.Lock()
		if reflect.DeepEqual(targets, affected(h.state.Snapshot())) {
			defer h.changing.Unlock()
			return apply()
		}
		h.changing.Unlock()
	}
	return ctx.Err()
}

// changeAndSync is change, followed by an attempt to sync.
func (h *host) changeAndSync(ctx context.Context, r *endpoint.Request, right agents.Rights, affected func(*local.Snapshot) []target, apply func() error) error {
	err := h.change(ctx, r, right, affected, apply)
	if err == nil {
		h.syncer.Flush(ctx)
	}
	return err
}

// ofService returns the target of a service, or nothing if it does not exist.
func ofService(s *local.Snapshot, id string) []target {
	if v := s.Services[id]; v.Service != nil {
		return []target{serviceTarget(v)}
	}
	return nil
}

// ofCheck returns the target of a check, or nothing if it does not exist.
func ofCheck(s *local.Snapshot, id string) []target {
	c := s.Checks[id]
	if c.Check == nil {
		return nil
	}
	return []target{{agents.Subject{Name: c.Check.ServiceName, ID: c.Check.ServiceID}, &c.Credential}}
}

// ofNewCheck returns what a check is added to, and the check that it replaces.
func ofNewCheck(s *local.Snapshot, serviceID, checkID string) []target {
	if serviceID == "" {
		return append(ofCheck(s, checkID), target{})
	}
	return append(ofCheck(s, checkID), ofService(s, serviceID)...)
}

// settle syncs a registration. If the servers reject it, it undoes it and returns their reason. If they are down, that
// happens when they return.
func (h *host) settle(ctx context.Context, serviceID, checkID string, undo func() error) error {
	if !h.syncer.Flush(ctx) && (h.servers.Down() || !h.syncer.Member() || h.syncer.Rejection(serviceID, checkID) == nil) {
		return h.state.Defer(local.Registration{ServiceID: serviceID, CheckID: checkID}, undo)
	}
	rejection := h.syncer.Rejection(serviceID, checkID)
	if rejection == nil {
		return nil
	}
	if err := undo(); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot undo a registration that the servers reject")
	}
	h.syncer.Flush(ctx)
	return rejection
}

// Register adds or replaces a service.
func (h *host) Register(ctx context.Context, r *endpoint.Request, d *wire.ServiceDefinition, replaceChecks bool) error {
	service, checks := local.Split(d, originOf(r))
	var undo func() error
	err := h.change(ctx, r, agents.Write, func(s *local.Snapshot) []target {
		targets := append(ofService(s, d.ID), target{Subject: agents.Subject{Name: d.Name, ID: d.ID}})
		for _, c := range d.Checks {
			targets = append(targets, ofCheck(s, c.ID)...)
		}
		return targets
	}, func() (err error) {
		undo, err = h.state.Register(service, checks, replaceChecks)
		return err
	})
	if err != nil {
		return err
	}
	return h.settle(ctx, d.ID, "", undo)
}

// Deregister removes a service.
func (h *host) Deregister(ctx context.Context, r *endpoint.Request, id string) error {
	return h.changeAndSync(ctx, r, agents.Delete, func(s *local.Snapshot) []target { return ofService(s, id) }, func() error { return h.state.Deregister(id) })
}

// RegisterCheck adds or replaces a check.
func (h *host) RegisterCheck(ctx context.Context, r *endpoint.Request, d *wire.CheckDefinition) error {
	var undo func() error
	err := h.change(ctx, r, agents.Write, func(s *local.Snapshot) []target { return ofNewCheck(s, d.ServiceID, d.ID) }, func() (err error) {
		undo, err = h.state.RegisterCheck(local.Check{Definition: d, Origin: originOf(r)})
		return err
	})
	if err != nil {
		return err
	}
	return h.settle(ctx, d.ServiceID, d.ID, undo)
}

// DeregisterCheck removes a check.
func (h *host) DeregisterCheck(ctx context.Context, r *endpoint.Request, id string) error {
	return h.changeAndSync(ctx, r, agents.Write, func(s *local.Snapshot) []target { return ofCheck(s, id) }, func() error { return h.state.DeregisterCheck(id) })
}

// UpdateTTL renews a TTL check.
func (h *host) UpdateTTL(ctx context.Context, r *endpoint.Request, id, status, output string) error {
	changed := false
	err := h.change(ctx, r, agents.Renew, func(s *local.Snapshot) []target { return ofCheck(s, id) }, func() (err error) {
		changed, err = h.state.UpdateTTL(id, status, output)
		return err
	})
	if changed {
		h.syncer.Flush(ctx)
	}
	return err
}

// Maintenance starts or ends maintenance mode.
func (h *host) Maintenance(ctx context.Context, r *endpoint.Request, serviceID string, enable bool, reason string) error {
	id := convert.MaintenanceCheck("", serviceID, "").CheckID
	err := h.change(ctx, r, agents.Write, func(s *local.Snapshot) []target { return ofNewCheck(s, serviceID, id) },
		func() error { return h.state.Maintenance(serviceID, enable, reason, originOf(r).Credential) })
	if err != nil || h.syncer.Flush(ctx) || !enable {
		return err
	}
	return h.state.Defer(local.Registration{ServiceID: serviceID, CheckID: id}, nil)
}
