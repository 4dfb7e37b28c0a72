package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"supercluster/api/keyaudit"
	"supercluster/audit"
	"supercluster/region/lease"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// reorderedWithin bounds how much earlier the call of a later revision can have begun.
const reorderedWithin = 2 * time.Minute

// newGroupAuditRebuild rebuilds the lost entries of writes to the group, once the replica has caught up. The log may be nil.
func newGroupAuditRebuild(e env, log *audit.Log) feature {
	if log == nil {
		return feature{}
	}
	return task("audit rebuild", func(ctx context.Context) error {
		if err := log.RebuildGroup(ctx, e.proposedWrites); err != nil && ctx.Err() == nil {
			e.log("audit").Warn("cannot rebuild the audit entries of the group's writes; the next start tries again", "error", err)
		}
		<-ctx.Done() // a part that ends would stop the replica
		return nil
	})
}

// proposedWrites implements audit.Proposed. The region or the group is ready, so its store has replayed the Raft log.
func (e env) proposedWrites(since time.Time) (all []audit.Write, _ error) {
	r := e.region
	rows, release, err := r.Pin()
	if err != nil {
		return nil, err
	}
	defer release()
	for _, shard := range []uint32{record.ShardSystem, record.ShardData} {
		err := state.EachProposed(rows, shard, r.Status().Replica, func(revision uint64, t *record.Transaction) bool {
			began := time.Unix(0, t.Writer.Time)
			if isOwnActor(t.Writer.Actor) { // it may also repeat the time of an older write
				return true
			}
			if !began.Before(since) {
				all = append(all, e.describeWrite(revision, t)...)
			}
			return began.After(since.Add(-reorderedWithin))
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// isOwnActor reports whether an actor is one of the frequent tasks of the region, whose writes have no audit entries.
func isOwnActor(actor string) bool {
	return strings.HasPrefix(actor, "health/") || strings.HasPrefix(actor, "node ") || strings.HasPrefix(actor, "group ") ||
		slices.Contains([]string{"federation", "replication", "system", "group", lease.ExpiryActor}, actor)
}

// describeWrite returns an entry for each verb, kind and namespace of a transaction.
func (e env) describeWrite(revision uint64, t *record.Transaction) (all []audit.Write) {
	type group struct {
		event record.EventType
		place record.Key
	}
	index := map[group]int{}
	for _, change := range t.Changes {
		k := change.Key
		g := group{change.Type, record.Key{Tenant: k.Tenant, Namespace: k.Namespace, Kind: k.Kind}}
		if _, known := index[g]; !known {
			entry := audit.Entry{
				Actor: t.Writer.Actor, Verb: string(access.VerbPut), Kind: k.Kind.Name(), Revision: revision, Reason: t.Writer.Message,
			}
			if change.Type == record.EventDelete {
				entry.Verb = string(access.VerbDelete)
			}
			if in, ok := e.live.View().NamespaceNamed(k.Tenant, k.Namespace); ok {
				entry.Tenant, entry.Namespace, entry.TenantUID = in.Tenant, in.Namespace, e.tenantUID(in.Tenant)
			}
			index[g], all = len(all), append(all, audit.Write{Began: time.Unix(0, t.Writer.Time), Entry: entry})
		}
		if k.Kind == record.KindKV {
			k.Name = keyaudit.Name(&access.Request{Kind: k.Kind, Name: k.Name})
		}
		all[index[g]].Names = append(all[index[g]].Names, k.Name)
	}
	return all
}
