package core

import (
	"context"
	"encoding/hex"
	"errors"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
)

// This file selects the store that has the secrets, logins and users of a namespace: that of the region, or that of the group.

// Group is this server's replica of the group.
type Group interface {
	// CoreFor returns the core of the replica if it serves a namespace. While the data is moving, the error is record.ErrHeld.
	CoreFor(in registry.NamespaceKey) (*Core, error)
	// Core returns the core of the replica. The error is NotHome if the region is not a member of a group.
	Core() (*Core, error)
	// MayBeOutdated reports whether a namespace has left the group, and the region has not learned yet where its data is.
	MayBeOutdated(tenant, namespace uint32) bool
	// EndDependents ends what depends on the tokens that the region has revoked. It can block.
	EndDependents(ctx context.Context) error
}

// A request waits up to moveWithin for the data of its namespace to arrive in another store.
const (
	moveWithin = 10 * time.Second
	movePoll   = 20 * time.Millisecond
)

var (
	errNoReplica = fault.New(fault.Unavailable, "the namespace survives the loss of its region, but this node has no replica of the group")
	lastSerial   atomic.Uint64
)

// Serial distinguishes the cores of a process. Revisions and numeric IDs have a meaning only within one.
func (c *Core) Serial() uint64 { return c.serial }

// Secrets returns the key with which the store encrypts private keys and tokens. It may be nil.
func (c *Core) Secrets() *envelope.Key { return c.Reads.cfg.Secrets }

// IsGroup reports whether the store is a replica of the group.
func (c *Core) IsGroup() bool { return c.Reads.cfg.Spread != nil }

// Views returns the views of the store.
func (c *Core) Views() Views { return c.Reads.cfg.Views }

// Origin returns the value of StoredGrant.parent_region for the tokens of this store.
func (c *Core) Origin() string {
	cfg := &c.Reads.cfg
	history, ok := cfg.Region.(interface{ HistoryID() string })
	if cfg.Homes == nil || !ok {
		return ""
	}
	id, _ := cfg.Homes.Self()
	return hex.EncodeToString(id[:]) + "/" + history.HistoryID()
}

// StoreOf returns the core of the store that has the regional data of a namespace.
func (c *Core) StoreOf(in registry.NamespaceKey) (*Core, error) {
	switch {
	case !c.Reads.InGroup(in):
		return c, nil
	case c.Reads.cfg.Group == nil:
		return nil, errNoReplica
	}
	return c.Reads.cfg.Group.CoreFor(in)
}

// AwaitStore is StoreOf, but waits while the data is moving.
func (c *Core) AwaitStore(ctx context.Context, in registry.NamespaceKey) (store *Core, err error) {
	if !c.Reads.InGroup(in) {
		return c, nil
	}
	err = WhileMoving(ctx, func() error {
		store, err = c.StoreOf(in)
		return err
	})
	return store, err
}

// GroupStore returns the core of the group's replica. It is nil if no namespace of this region can be there.
func (c *Core) GroupStore() (*Core, error) {
	if c.Reads.cfg.Group == nil || !c.Reads.Current().PeersWithGroup() {
		return nil, nil
	}
	store, err := c.Reads.cfg.Group.Core()
	if fault.Is(err, fault.NotHome) || err != nil && !c.Reads.anyInGroup() {
		return nil, nil
	}
	return store, err
}

// WhileMoving calls try again for as long as it fails because the data of a namespace is moving to another store.
func WhileMoving(ctx context.Context, try func() error) error {
	err := try()
	if !errors.Is(err, record.ErrHeld) {
		return err
	}
	limit := time.Now().Add(moveWithin)
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(limit) { // the caller should learn that nothing was changed
		limit = deadline.Add(-time.Until(deadline) / 4)
	}
	for errors.Is(err, record.ErrHeld) && time.Now().Before(limit) && lifecycle.Sleep(ctx, movePoll) {
		err = try()
	}
	return err
}

// Spread waits briefly until the other replicas of a group have a change of access control. A revocation then holds in all
// members, even if the leader is lost at once.
func (c *Core) Spread(ctx context.Context, res record.Result) {
	if spread := c.Reads.cfg.Spread; spread != nil && res.Revision > 0 {
		spread(ctx, record.Positions{System: res.Revision})
	}
}

// Revoked must follow the revocation of a token that can have children or database leases in the group.
// It returns false if those may stay valid until the group responds.
func (c *Core) Revoked(ctx context.Context) bool {
	group := c.Reads.cfg.Group
	return group == nil || group.EndDependents(ctx) == nil
}
