package sharedaccess

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

const (
	// groupWithin bounds the wait for the group's majority. It exceeds an election.
	groupWithin = 5 * time.Second
	// membersWithin bounds the wait for the other servers to apply a write.
	membersWithin = time.Second
)

// GroupStore is this server's replica of the group's store. Package region implements it.
type GroupStore interface {
	Region
	Alive() []string
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Group is the host of the replica. Package federation/group implements it.
type Group interface {
	// AccessStore fails as NotHome if this region is no member of a group.
	AccessStore() (GroupStore, error)
	// AccessOf returns the IDs of the members of a tenant's group, and whether that stores its namespace `default`, or is about to.
	AccessOf(tenant string) (members []string, survives bool)
	// MayBeMember reports whether this server hosts groups, and has recovered a peer that could be one.
	MayBeMember() bool
	// MayHaveLeft reports whether this region is outside a group of a tenant whose members have changed.
	MayHaveLeft(tenant string) bool
	// AskAboutAccess calls Sender.AnswerFormer in that group.
	AskAboutAccess(ctx context.Context, tenant string, call []byte) ([]byte, error)
}

// tenantState is what a group has to do with a tenant.
type tenantState struct {
	name    string
	members []string
	// member is set if this region is one, and survives if the group also stores the tenant's shared access.
	member, survives bool
	// former is set if this region may have been one.
	former bool
}

func (s *Sender) tenantState(view *registry.View, tenant uint32) (t tenantState) {
	if name, exists := view.TenantName(tenant); exists {
		t.name = name
		t.members, t.survives = s.cfg.Group.AccessOf(name)
		t.member = slices.Contains(t.members, s.self)
		t.survives, t.former = t.survives && t.member, !t.member && s.cfg.Group.MayHaveLeft(name)
	}
	return t
}

func nearGroup(view *registry.View) bool { return view.PeersWithGroup() || view.Policy().HasVersions() }

// withinGroupTime leaves the caller time to respond before its deadline.
func withinGroupTime(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := groupWithin
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)*2/3)
	}
	return context.WithTimeout(ctx, limit)
}

// Prepare readies a transaction of this region's store. If it changes items that the group stores, Prepare returns the function
// that has the group commit them afterwards. Without the group's majority, it rejects all of these but revocations.
func (s *Sender) Prepare(ctx context.Context, txn *record.Txn) (confirm func(context.Context) error, err error) {
	view := s.cfg.Views.View()
	if !nearGroup(view) {
		return nil, nil
	}
	changes := slices.DeleteFunc(view.Policy().Changes(txn, time.Now()), func(c rbac.Change) bool {
		return c.Own() && !s.tenantState(view, c.Item.Tenant).survives && view.Policy().Version(c.Homed).Number == 0
	})
	if len(changes) == 0 {
		return nil, nil
	}
	ctx, cancel := withinGroupTime(ctx)
	defer cancel()
	for i := range changes {
		c := &changes[i]
		if c.Revoked == "" {
			if _, err := s.exchange(ctx, c.Homed, afterGroup); err != nil {
				return nil, fault.Wrap(fault.Unavailable, err, "cannot reach the group that stores the shared %s; nothing was changed", c.Item.Type).
					WithHint("a majority of the group's voters must be reachable; see `supercluster federation status`. " +
						"A member that reaches them can change an existing one as NAME@ORIGIN")
			}
		}
		if !c.Own() {
			if err := s.cfg.Views.View().Policy().Stage(txn, c); err != nil {
				return nil, err
			}
		}
	}
	return func(ctx context.Context) (err error) {
		for _, c := range changes {
			err = cmp.Or(err, s.confirm(ctx, c))
		}
		return err
	}, nil
}

func (s *Sender) confirm(ctx context.Context, c rbac.Change) error {
	bounded, cancel := withinGroupTime(ctx)
	defer cancel()
	x, err := s.exchange(bounded, c.Homed, afterWrite)
	switch {
	case err != nil:
	case x.group.Number == 0 && c.Own(): // the setting was turned off
		return nil
	case x.group.Number == 0, c.Revoked != "" && c.Revoked == rbac.AccessorIn(c.Item, x.group.Value):
		err = errAgain
	case c.Revoked == "" && x.group.Region != s.self && !bytes.Equal(x.group.Value, c.Value):
		return fault.New(fault.OutcomeUnknown, "another region has changed the %s at the same time", c.Item.Type).
			WithHint("read it again, and repeat the change if it is missing")
	}
	if err != nil {
		return fault.Wrap(fault.OutcomeUnknown, err, "the group has not confirmed the change of the shared %s", c.Item.Type).
			WithHint("it applies in this region, and in the others once the group has a majority; see `supercluster federation status`")
	}
	ctx, cancel = context.WithTimeout(ctx, membersWithin)
	defer cancel()
	if x.remote {
		_, _ = s.askGroup(ctx, x.tenant.name, formerCall{Item: x.Item.String(), Spread: true}) // the members follow in any case
		return nil
	}
	var deriving sync.WaitGroup
	deriving.Go(func() { _ = s.derive(ctx) })
	spread(ctx, x.store, x.key)
	deriving.Wait()
	return nil
}

// spread waits briefly until the servers of the members have the group's version of an item.
func spread(ctx context.Context, store GroupStore, key record.Key) {
	ctx, cancel := context.WithTimeout(ctx, membersWithin)
	defer cancel()
	var calls sync.WaitGroup
	for _, node := range store.Alive() {
		// A server that does not respond follows the group by itself.
		calls.Go(func() { _, _ = store.Call(ctx, node, noderpc.GroupAccess, []byte(key.Name)) })
	}
	calls.Wait()
}

// HandleGroup responds when this server's view has the group's version of an item. The payload is the name of its setting.
func (s *Sender) HandleGroup(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	h, ok := homedIn(s.cfg.Views.View(), string(payload))
	if !ok {
		return nil, nil
	}
	_, err := s.exchange(ctx, h, afterGroup)
	if err == nil && h.Item.Type != rbac.ItemToken {
		err = s.derive(ctx)
	}
	return nil, err
}

// The group's setting of an item is named by groupPrefix, the name of the tenant, the ID of the home and the item.
const (
	groupPrefix = "shared-access/"
	// changedName is written together with each of them.
	changedName = "shared-access-changed"
)

func groupKey(name string) record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: name}
}

// homedIn returns the item of a setting of the group, unless this region does not know its tenant or its home.
func homedIn(view *registry.View, setting string) (h rbac.Homed, ok bool) {
	parts := strings.SplitN(strings.TrimPrefix(setting, groupPrefix), "/", 3)
	if len(parts) < 3 {
		return h, false
	}
	tenant, exists := view.Policy().TenantID(parts[0])
	home, known := view.RegionNamed(parts[1])
	item, ok := rbac.ItemOf(record.Key{Tenant: tenant, Kind: record.KindAccessReplica, Name: parts[2]})
	if !exists || !known || !ok || item.IsSetting() {
		return h, false
	}
	return rbac.Homed{Item: item, Home: home.Alias}, true
}

// derive writes the records that depend on the versions, and waits until the view has them.
func (s *Sender) derive(ctx context.Context) error {
	for {
		view, err := s.currentView(ctx)
		if err != nil {
			return err
		}
		txn, err := view.Policy().Derive()
		if err != nil || len(txn.Then) == 0 {
			return err
		}
		txn.Writer = record.Writer{Time: time.Now().UnixNano(), Actor: actor}
		if err := commit(ctx, s.cfg.Region, 0, txn); err != nil && !errors.Is(err, errAgain) {
			return err
		}
	}
}
