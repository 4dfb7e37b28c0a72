package sharedaccess

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"supercluster/federation/revocations"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

const (
	// quietFor is how long an item must be unchanged before it leaves the group, so that its access replicas have arrived and no
	// write to the group is in flight.
	quietFor = stepTimeout
	// keepEnded is how long the group keeps the version of an item that has ended.
	keepEnded = 24 * time.Hour
)

// occasion is why an item is exchanged.
type occasion int

const (
	// afterGroup first waits for all commits of the group.
	afterGroup occasion = iota
	// afterWrite follows a caller's write.
	afterWrite
	// inScan follows a scan, which has waited for the group.
	inScan
	// inQuietScan also lets the item leave the group.
	inQuietScan
)

// exchange compares one item in this region and in the group. All of its writes are conditional, so any server can make them.
//
// A change first becomes this region's version, and then the group's. The group takes it only if it has not moved past the version
// that the change replaced. Otherwise the region takes the group's version, as it does after a restore.
type exchange struct {
	*Sender
	rbac.Homed
	occasion occasion
	view     *registry.View
	tenant   tenantState
	// store is nil if the group has nothing to do with the item, and if remote is set, for an own item of a former member.
	store  GroupStore
	key    record.Key
	remote bool

	local, group rbac.Version
	// record has the stored record of this region's own item.
	record step
	fence  record.Federation
	// replica is the home's access replica of another region's item. It is read only if the item may be leaving the group.
	replica []byte
	// verified is false for a record that a restore may have brought back, and revoked is set if this region has revoked the
	// group's token.
	verified, revoked bool
}

// exchange brings an item in step, and returns its last state. This server's view then has that state.
func (s *Sender) exchange(ctx context.Context, h rbac.Homed, why occasion) (*exchange, error) {
	for wait := why == afterGroup; ; {
		view, err := s.currentView(ctx)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		x := &exchange{Sender: s, Homed: h, occasion: why, view: view, tenant: s.tenantState(view, h.Item.Tenant)}
		if err = x.load(ctx, wait); err == nil {
			next := x.next()
			if next == nil {
				return x, nil
			}
			err = next(ctx)
		}
		if wait = errors.Is(err, errAgain); err != nil && !wait {
			return nil, err
		}
	}
}

// load reads the region before the group, so the group's version is at least as new as the one that the region has from it.
func (x *exchange) load(ctx context.Context, wait bool) (err error) {
	x.local = x.view.Policy().Version(x.Homed)
	if home, known := x.view.RegionAt(x.Home); known && home.Region != nil && x.tenant.member {
		x.key = groupKey(groupPrefix + x.tenant.name + "/" + home.Region.GetId() + "/" + x.Item.String())
		if x.store, err = x.cfg.Group.AccessStore(); err != nil {
			return err
		}
		if !wait {
			x.group, err = readGroup(x.store, x.key)
		}
		if err == nil && (wait || x.group.Number == 0 && x.local.Number != 0 && !x.Own()) {
			if _, err = x.store.Linearize(ctx); err == nil {
				x.group, err = readGroup(x.store, x.key)
			}
		}
	} else if x.remote = x.Own() && x.tenant.former; x.remote {
		var answer formerAnswer
		answer, err = x.askGroup(ctx, x.tenant.name, formerCall{Item: x.Item.String()})
		x.group = answer.Version
	} else if known && x.tenant.former {
		err = x.deliverRevocation(ctx, home.Region.GetId())
	} else if _, err = x.cfg.Group.AccessStore(); fault.Is(err, fault.NotHome) || !known {
		err = nil
	}
	if err != nil {
		return err
	}
	return state.Read(x.cfg.Region, x.loadRegion)
}

func readGroup(store GroupStore, key record.Key) (v rbac.Version, err error) {
	err = state.Read(store, func(rows state.Reader) error {
		r, _, err := state.Get(rows, key, 0)
		v = rbac.DecodeVersion(r.Value, r.ModifyRevision)
		return err
	})
	return v, err
}

func (x *exchange) loadRegion(rows state.Reader) (err error) {
	if x.fence, _, err = state.ReadFederation(rows); err != nil {
		return err
	}
	x.record = step{item: x.Item, view: x.view}
	if !x.Own() {
		return x.loadReplica(rows)
	}
	if err := x.record.loadSource(rows); err != nil {
		return err
	}
	if x.verified = x.record.written > x.fence.FencedAt; !x.verified && x.local.Number == 0 && x.record.value != nil {
		sent := step{item: x.Item, view: x.view, spaces: x.record.namespaces()}
		if sent.load(rows) == nil {
			repair, err := sent.repair()
			x.verified = err == nil && len(repair) == 0 && !sent.unverifiable()
		}
	}
	if x.group.Number == x.local.Number {
		return nil
	}
	if r, ok := rbac.DecodeReplica(x.Item, x.group.Value); ok && r.Token != nil {
		list, err := revokedHere(x.view, rows)
		x.revoked = list.Has(r.Token.StoredToken)
		return err
	}
	return nil
}

func (x *exchange) loadReplica(rows state.Reader) error {
	if x.group.Number != 0 && x.homeIsMember() {
		return nil
	}
	for _, namespace := range x.record.namespaces() {
		r, err := get(rows, record.Key{
			Shard: record.ShardData, Tenant: x.Item.Tenant, Namespace: namespace,
			Kind: record.KindAccessReplica, Scope: x.Home, Name: x.Item.String(),
		})
		if err != nil || r.Value != nil {
			x.replica = r.Value
			return err
		}
	}
	return nil
}

func (x *exchange) homeIsMember() bool {
	home, known := x.view.RegionAt(x.Home)
	return known && slices.Contains(x.tenant.members, home.Region.GetId())
}

func age(v rbac.Version) time.Duration { return time.Since(time.Unix(0, v.Number)) }

// next returns the next write, or nil.
func (x *exchange) next() func(context.Context) error {
	local, group := x.local, x.group
	changed := x.Own() && !bytes.Equal(x.record.value, local.Value)
	switch {
	case group.Number == 0 && local.Number != 0 && x.forgets():
		return func(ctx context.Context) error { return x.storeHere(ctx, rbac.Version{}, &record.Txn{}) }
	case group.Number == 0 && (!x.Own() || !x.tenant.survives || x.store == nil):
		return nil
	case group.Number == 0 && local.Number == 0:
		if x.occasion == afterWrite || changed && x.verified {
			return x.stageOn(local)
		}
		return nil
	case changed && (group.Number == local.Number || group.Number == 0):
		return x.stageOn(local)
	case group.Number == local.Number:
		if x.occasion == inQuietScan && x.leaves() {
			return func(ctx context.Context) error { return x.storeInGroup(ctx, rbac.Version{}) }
		}
		return nil
	case group.Number <= local.Base:
		return func(ctx context.Context) error { return x.storeInGroup(ctx, local) }
	case x.prevails():
		return x.stageOn(group)
	}
	return x.follow
}

// prevails reports whether a change in this region replaces a version of the group on which it was not based. A deletion wins over
// a concurrent change. So does any later write of a home that did not know that the group has the item.
func (x *exchange) prevails() bool {
	local, group, r := x.local, x.group, &x.record
	switch {
	case x.Own() && bytes.Equal(r.value, group.Value):
		return false
	case x.Own() && local.Number == 0:
		return r.written > max(x.fence.FencedAt, group.Number) && (r.value == nil || r.source.Attributes.Writer.Actor != actor)
	case x.Own() && local.Value != nil:
		return r.value == nil && r.written > max(x.fence.FencedAt, local.Number)
	}
	concurrent := local.Base != 0 && local.Base <= group.Base && group.Base < local.Number
	return concurrent && local.Value == nil && group.Value != nil && local.Region == x.self && local.Number > x.fence.FencedAt &&
		local.Revoked == rbac.AccessorIn(x.Item, group.Value)
}

// forgets reports whether this region deletes a version that the group does not have.
func (x *exchange) forgets() bool {
	if !x.Own() {
		return !x.replicaIsOlder()
	}
	return x.local.Number <= x.fence.FencedAt || !x.tenant.survives && age(x.local) > quietFor ||
		x.local.Value == nil && age(x.local) > keepEnded
}

// replicaIsOlder reports whether the access replica may bring back another region's item that has ended. That of a home which is
// heard is current, but a revoked token must never return.
func (x *exchange) replicaIsOlder() bool {
	home, known := x.view.RegionAt(x.Home)
	switch {
	case !known || x.replica == nil || x.local.Value != nil:
		return false
	case x.local.Revoked != "" && x.local.Revoked == rbac.AccessorIn(x.Item, x.replica):
		return true
	}
	silence, heard := x.cfg.Silence(home.ID)
	return !heard || silence > groupWithin
}

// leaves reports whether the access replicas take over an item again. Its home decides that, unless it has left the group and
// nothing would change.
func (x *exchange) leaves() bool {
	switch {
	case age(x.group) < quietFor || x.fence.Fence != record.FenceNone:
		return false
	case x.Own():
		return (!x.tenant.survives || x.group.Value == nil && age(x.group) > keepEnded) && x.settled()
	}
	home, known := x.view.RegionAt(x.Home)
	return known && !x.homeIsMember() && bytes.Equal(x.replica, x.group.Value) &&
		(!x.tenant.survives || x.view.Policy().AdoptedFrom(x.Item.Tenant, home.Region.GetId()))
}

// stageOn returns the write that makes the record of this region's item its version, or ends the item of another region.
func (x *exchange) stageOn(base rbac.Version) func(context.Context) error {
	return func(ctx context.Context) error { return x.stage(ctx, base) }
}

func (x *exchange) stage(ctx context.Context, base rbac.Version) error {
	if !x.Own() {
		by := record.Writer{Time: time.Now().UnixNano(), Actor: x.local.Actor}
		return x.storeHere(ctx, base.Next(x.Item, nil, x.self, by), &record.Txn{})
	}
	source, txn := &x.record.source, &record.Txn{}
	by := record.Writer{Time: time.Now().UnixNano(), Actor: source.Attributes.Writer.Actor}
	next := base.Next(x.Item, x.record.value, x.self, by)
	next.Unshared = x.record.value == nil && source.ModifyRevision != 0
	rbac.Require(txn, x.Item.Key(), source.ModifyRevision)
	return x.storeHere(ctx, next, txn)
}

// follow stores the group's version. The home also changes its record, unless that would bring back a token that it has revoked.
func (x *exchange) follow(ctx context.Context) (err error) {
	txn, p := &record.Txn{}, x.view.Policy()
	if x.Own() && !x.revoked {
		rbac.Require(txn, x.Item.Key(), x.record.source.ModifyRevision)
		if txn.Then, err = p.Follow(x.Item, &x.record.source, x.group); err != nil {
			return err
		}
		if ended := revocations.In(p, txn, time.Now()); ended.Len() > 0 {
			txn.Then = append(txn.Then, ended.Note(time.Now()))
		}
		txn.Writer.Actor = cmp.Or(x.group.Actor, actor) + "@" + p.RegionNames([]string{x.group.Region})[0]
	}
	return x.storeHere(ctx, x.group, txn)
}

func (x *exchange) storeHere(ctx context.Context, v rbac.Version, txn *record.Txn) error {
	x.local.Replace(txn, x.VersionKey(), v)
	txn.Writer = record.Writer{Time: time.Now().UnixNano(), Actor: cmp.Or(txn.Writer.Actor, actor)}
	return commit(ctx, x.cfg.Region, 0, txn)
}

func (x *exchange) storeInGroup(ctx context.Context, v rbac.Version) error {
	if !x.remote {
		return writeGroup(ctx, x.store, x.key, x.group, v)
	}
	_, err := x.askGroup(ctx, x.tenant.name, formerCall{Item: x.Item.String(), Store: &v, Replaces: x.group.Number})
	if fault.Is(err, fault.Conflict) {
		return errAgain
	}
	return err
}

func writeGroup(ctx context.Context, store GroupStore, key record.Key, current, next rbac.Version) error {
	txn := &record.Txn{Writer: record.Writer{Time: time.Now().UnixNano(), Actor: actor}}
	current.Replace(txn, key, next)
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: groupKey(changedName)})
	return commit(ctx, store, 0, txn)
}
