package readiness

import (
	"context"
	"path"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// otherKinds are the lasting records that never leave their region, and have no category of their own.
var otherKinds = []record.Kind{
	record.KindWebhook, record.KindDiscovery, record.KindFrontend, record.KindPreparedQuery, record.KindVaultEngine,
}

// own returns what exists only in this region, including the records that the view lacks.
func (r Reporter) own(ctx context.Context, i inventory) *pb.RegionReadiness {
	out := i.own(time.Now())
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	out.Other, out.Keys = r.count(ctx, i, otherKinds...), r.count(ctx, i, record.KindKV)
	return out
}

// count counts the records of some kinds. It returns nil, which means unknown, if they cannot be read.
func (r Reporter) count(ctx context.Context, i inventory, kinds ...record.Kind) *pb.RegionLoss {
	loss := &pb.RegionLoss{}
	for _, in := range i.namespaces() {
		tenant, namespace, _ := i.view.NamespaceIDs(in.Tenant, in.Namespace)
		for _, kind := range kinds {
			found, _, err := r.Region.Range(ctx, record.Range{
				Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: kind, Scope: record.ScopeRegion,
				KeysOnly: true, CountOnly: !HasNames(kind),
			}, 0, record.LevelLocal)
			if err != nil {
				return nil
			}
			loss.Count += uint32(found.Count)
			for n := 0; n < len(found.Records) && len(loss.Names) < maxNames; n++ {
				if name := found.Records[n].Key.Name; i.mayName(registry.Ref{NamespaceKey: in, Kind: kind, Name: name}) {
					loss.Names = append(loss.Names, kind.Name()+" "+path.Join(in.Tenant, in.Namespace, name))
				}
			}
		}
	}
	return loss
}

// HasNames reports whether records of a kind are named in reports. The names of the others are arbitrary bytes, internal,
// or IDs that grant access.
func HasNames(kind record.Kind) bool { return !slices.Contains(unnamedKinds, kind) }

var unnamedKinds = []record.Kind{
	record.KindKV, record.KindSession, record.KindPreparedQuery, record.KindEvent, record.KindVaultEngine,
	record.KindInstance, record.KindSuperseded, record.KindDropped, record.KindRollout, record.KindOverride,
}
