package node

import (
	"slices"
	"strings"
	"time"

	"supercluster/api/keyaudit"
	"supercluster/audit"
	"supercluster/region"
	"supercluster/region/lease"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/access"
)

// reorderedWithin bounds how much earlier the call of a later revision can have begun.
const reorderedWithin = 2 * time.Minute

// proposedWrites implements audit.Config.Proposed. The region is ready, so its store has replayed the Raft log.
func proposedWrites(r *region.Region, v *registry.View, since time.Time) (all []audit.Write, _ error) {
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
				all = append(all, describeWrite(v, revision, t)...)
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
	return strings.HasPrefix(actor, "health/") || strings.HasPrefix(actor, "node ") ||
		slices.Contains([]string{"federation", "replication", "system", lease.ExpiryActor}, actor)
}

// describeWrite returns an entry for each verb, kind and namespace of a transaction.
func describeWrite(v *registry.View, revision uint64, t *record.Transaction) (all []audit.Write) {
	type group struct {
		event record.EventType
		place record.Key
	}
	index := map[group]int{}
	for _, change := range t.Changes {
		k := change.Key
		g := group{change.Type, record.Key{Tenant: k.Tenant, Namespace: k.Namespace, Kind: k.Kind}}
		if _, known := index[g]; !known {
			e := audit.Entry{Actor: t.Writer.Actor, Verb: string(access.VerbPut), Kind: k.Kind.Name(), Revision: revision, Reason: t.Writer.Message}
			if change.Type == record.EventDelete {
				e.Verb = string(access.VerbDelete)
			}
			if in, ok := v.NamespaceNamed(k.Tenant, k.Namespace); ok {
				tenant, _ := v.Tenant(in.Tenant)
				e.Tenant, e.Namespace, e.TenantUID = in.Tenant, in.Namespace, tenant.GetUid()
			}
			index[g], all = len(all), append(all, audit.Write{Began: time.Unix(0, t.Writer.Time), Entry: e})
		}
		if k.Kind == record.KindKV {
			k.Name = keyaudit.Name(&access.Request{Kind: k.Kind, Name: k.Name})
		}
		all[index[g]].Names = append(all[index[g]].Names, k.Name)
	}
	return all
}
