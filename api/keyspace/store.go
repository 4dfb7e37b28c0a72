package keyspace

import (
	"context"
	"slices"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/region/lease"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// A namespace has its keys in the store of the region, or in that of the group if it survives the loss of its region.
// The view selects the store. It can be outdated, so a store that holds the namespace rejects writes in Apply, and reads here.

// Group is this server's replica of the group.
type Group interface {
	// Keys returns the keys of the replica if it serves a namespace. It is called for each request, and must not block.
	Keys(ns registry.NamespaceKey) (*Keys, error)
}

var (
	errMoved = fault.Wrap(fault.Unavailable, record.ErrHeld, "the keys and leases of the namespace are moving to another store").
			WithHint("try again; `supercluster federation status` shows the progress")
	errNoGroup = fault.New(fault.Unavailable, "the namespace survives the loss of its region, but this node has no replica of the group").
			WithHint("`supercluster federation status` shows the servers that have one")
)

// route selects the store of a namespace. After an error, the Space only authorizes.
func (k *Keys) route(s *Space) {
	s.keys, s.host = k, k
	if k.cfg.Region == nil || !k.cfg.Core.Reads.InGroup(s.name) {
		return
	}
	if k.cfg.Group == nil {
		s.unrouted = errNoGroup
		return
	}
	replica, err := k.cfg.Group.Keys(s.name)
	if err != nil {
		s.unrouted = err
		return
	}
	s.keys = replica
}

// InGroup reports whether the keys are in the group's store, even if this node cannot use that now.
func (s Space) InGroup() bool { return s.keys != s.host || s.unrouted != nil }

// OnlyInGroup returns a Space that fails with refusal instead of using the region's own store.
func (s Space) OnlyInGroup(refusal error) Space {
	if !s.InGroup() {
		s.unrouted = refusal
	}
	return s
}

// CatchUp waits until the store of a namespace has applied every acknowledged write on this node.
func (k *Keys) CatchUp(ctx context.Context, ns registry.NamespaceKey) error {
	store, err := k.Space(nil, ns.Tenant, ns.Namespace).Store()
	if err != nil {
		return err
	}
	return store.cfg.Core.Reads.CatchUp(ctx)
}

// Store returns the keys of the store that has the namespace. Revisions, numeric IDs and the leader are those of that store.
// It authorizes nothing.
func (s Space) Store() (*Keys, error) {
	if s.unrouted != nil {
		return nil, s.unrouted
	}
	return s.keys, nil
}

// Core returns the core of the store.
func (k *Keys) Core() *core.Core { return k.cfg.Core }

// Region returns the store, or nil if the node serves no keys.
func (k *Keys) Region() Region { return k.cfg.Region }

// Regional returns the same namespace in the region's own store, for its records of other kinds.
func (s Space) Regional() Space {
	s.keys, s.unrouted = s.host, nil
	return s
}

// Moved returns a retryable error if a new Space would have another store.
func (s Space) Moved() error {
	now := s.host.Space(s.caller, s.name.Tenant, s.name.Namespace)
	if now.unrouted == nil && (now.keys != s.keys || s.unrouted != nil) {
		return errMoved
	}
	return now.unrouted
}

// viewHold reports whether a namespace is held at a system revision, if the view knows that.
func (k *Keys) viewHold(at place, system uint64) (held, known bool) {
	v := k.cfg.Core.Reads.Current()
	if v.At().System != system {
		return false, false
	}
	in, exists := v.NamespaceNamed(at.tenant, at.namespace)
	return exists && v.Hold(in) != 0, true
}

// checkHold fails if a state, which is at a system revision, holds a namespace. If rows is nil, the state is the current one.
func (k *Keys) checkHold(at place, system uint64, rows state.Reader) error {
	held, known := k.viewHold(at, system)
	if !known && rows == nil {
		current, release, err := k.cfg.Region.Pin()
		if err != nil {
			return err
		}
		defer release()
		rows = current
	}
	if !known {
		n, _, err := state.Count(rows, at.tenant, at.namespace)
		if err != nil {
			return err
		}
		held = n.Hold != 0
	}
	if held {
		return errMoved
	}
	return nil
}

// ConfirmEnded fails if some of the leases of a renewal were missing, and may be in another store.
func (s Space) ConfirmEnded(ctx context.Context, lives []lease.Life) error {
	if !slices.ContainsFunc(lives, func(l lease.Life) bool { return l.TTL == 0 }) {
		return nil
	}
	snap, err := s.open(ctx, false)
	if err == nil {
		snap.release()
	}
	return err
}
