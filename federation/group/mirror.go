package group

import (
	"context"
	"fmt"
	"slices"

	"supercluster/federation/transfer"
	"supercluster/internal/tasks/following"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// While the group stores a namespace, the store of each member has a mirror of it: the certificates, which its proxies serve, and the
// metadata of the secrets, for its watches and webhooks. The region that had the data keeps those records, and deletes the rest.

func isMirrored(kind record.Kind) bool {
	return kind == record.KindCertificate || kind == record.KindSecret
}

// mirrorKey is that of a setting which exists while what a region has of a namespace is only a copy.
func mirrorKey(hold record.Hold) record.Key {
	return settingKey(fmt.Sprintf("mirror/%08x/%08x", hold.Tenant, hold.Namespace))
}

// holdIn returns a hold of a namespace of this region, and whether a group is the home of that.
func (h *Host) holdIn(ns registry.NamespaceKey, epoch uint64) (hold record.Hold, inGroup bool) {
	tenant, namespace, exists := h.cfg.Views.View().NamespaceIDs(ns.Tenant, ns.Namespace)
	home, err := h.cfg.Federation.Homes().FreshHome(tenant, namespace, "")
	return record.Hold{Tenant: tenant, Namespace: namespace, Epoch: epoch}, exists && err == nil && h.groupDocument(home.Region) != nil
}

func (h *Host) hasMirror(hold record.Hold) (found bool, _ error) {
	err := state.Read(h.cfg.Region, func(rows state.Reader) (err error) {
		_, found, err = state.Get(rows, mirrorKey(hold), 0)
		return err
	})
	return found, err
}

// markMirror creates or deletes the setting of a mirror, unless the hold no longer has an epoch.
func (h *Host) markMirror(ctx context.Context, ns registry.NamespaceKey, epoch uint64, exists bool) error {
	hold, _ := h.holdIn(ns, epoch)
	var stored record.Record
	var found bool
	if err := state.Read(h.cfg.Region, func(rows state.Reader) (err error) {
		if _, found, err = state.Get(rows, mirrorKey(hold), 0); err == nil {
			stored, _, err = state.Get(rows, record.HoldKey(hold.Tenant, hold.Namespace), 0)
		}
		return err
	}); err != nil || found == exists {
		return err
	}
	if stored.Attributes.Flags != epoch {
		return errChanged
	}
	op := record.TxnOp{Type: record.TxnDelete, Key: mirrorKey(hold)}
	if exists {
		op.Type = record.TxnPut
	}
	unchanged := record.Compare{
		Key: record.HoldKey(hold.Tenant, hold.Namespace), Target: record.CompareModifyRevision, Operator: record.CompareEqual,
		Number: stored.ModifyRevision,
	}
	txn := &record.Txn{Shard: record.ShardSystem, Writer: writer("federation"), Compare: []record.Compare{unchanged}, Then: []record.TxnOp{op}}
	result, err := h.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	if err == nil && !result.Txn.Succeeded {
		return errChanged
	}
	return err
}

// mirror keeps this region's copy current until ctx ends.
func (j job) mirror(ctx context.Context) error {
	at := j.store.Freshness().Positions
	if err := j.updateMirror(ctx, nil); err != nil {
		return err
	}
	if err := j.host.withdrawReplicas(ctx, j.ns); err != nil || !j.holdsKeys {
		return err
	}
	tenant, namespace, _ := j.views.View().NamespaceIDs(j.ns.Tenant, j.ns.Namespace)
	return j.store.Follow(following.Lazy(ctx), at, 0, func(commits []record.Commit, _ record.Positions) error {
		var changed []transfer.ID
		for i := range commits {
			for e := range commits[i].Events {
				if k := &commits[i].Events[e].Record.Key; isMirrored(k.Kind) && k.Tenant == tenant && k.Namespace == namespace {
					changed = append(changed, transfer.ID{Kind: k.Kind, Name: k.Name})
				}
			}
		}
		if len(changed) == 0 {
			return nil
		}
		slices.SortFunc(changed, transfer.ID.Compare)
		return j.updateMirror(ctx, slices.Compact(changed))
	})
}

// updateMirror copies some records, or with none the whole mirror.
func (j job) updateMirror(ctx context.Context, only []transfer.ID) (err error) {
	h := j.host
	c := transfer.Copy{Kinds: isMirrored, Actor: "federation", Persists: true}
	if !j.holdsKeys {
		c.Kinds = transfer.None
	}
	if c.To, err = h.cfg.Data.Open(j.ns); err != nil {
		return err
	}
	defer c.To.Close()
	if c.From, err = j.data.Open(j.ns); err != nil {
		return err
	}
	defer c.From.Close()
	// A higher epoch belongs to a later change. A restored group can also claim a namespace that has long returned.
	if _, inGroup := h.holdIn(j.ns, 0); !inGroup || c.To.Hold <= unreviewedHold || c.To.Hold > j.id {
		return errChanged
	}
	if now, err := j.load(); err != nil || !now.of(j.ns).Stored || now.of(j.ns).ID != j.id || now.of(j.ns).returnsTo(h.self) {
		return errChanged
	}
	if err := h.markMirror(ctx, j.ns, c.To.Hold, true); err != nil {
		return err
	}
	if only != nil {
		return c.Only(ctx, only)
	}
	return c.Run(ctx)
}

// returnsTo reports whether a region is about to get the data of the namespace.
func (s setting) returnsTo(region string) bool { return s.State == stateDisabling && s.Home == region }

// withdrawReplicas deletes what this region has sent of a namespace's secrets and certificates, so that a destroyed value is gone.
func (h *Host) withdrawReplicas(ctx context.Context, ns registry.NamespaceKey) error {
	at, _ := h.holdIn(ns, 0)
	sent := []record.Kind{record.KindSecretReplica, record.KindCertificateReplica, record.KindACMEChallenge, record.KindReplicaDigest}
	for _, kind := range sent {
		prefix := ""
		if kind == record.KindReplicaDigest { // the others belong to shared access
			prefix = "certificate/"
		}
		all := record.Range{
			Shard: record.ShardData, Tenant: at.Tenant, Namespace: at.Namespace, Kind: kind, Scope: record.ScopeRegion,
			From: prefix, To: record.PrefixEnd(prefix), Limit: record.MaxOps, KeysOnly: true,
		}
		for {
			left, _, err := h.cfg.Region.Range(ctx, all, 0, record.LevelLocal)
			if err == nil && len(left.Records) == 0 {
				break
			}
			txn := &record.Txn{Shard: record.ShardData, Writer: writer("federation")}
			for _, rec := range left.Records {
				txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: rec.Key})
			}
			if err == nil {
				_, err = h.cfg.Region.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// dropMirror deletes the mirror of a namespace. The certificates that its home now sends to this region stay.
func (h *Host) dropMirror(ctx context.Context, ns registry.NamespaceKey, hold record.Hold) error {
	space, err := h.cfg.Data.Open(ns)
	if err != nil {
		return err
	}
	defer space.Close()
	if mirrored, err := h.hasMirror(hold); err != nil || !mirrored || space.Hold != hold.Epoch {
		return errChanged
	}
	c := transfer.Copy{From: space, To: space, Kinds: transfer.None, Actor: "federation"}
	home := h.cfg.Federation.Homes().Home(hold.Tenant, hold.Namespace, "")
	if !home.Here && h.groupDocument(home.Region) == nil && h.cfg.Ring.Status(ctx).Sealed == nil {
		c.Kinds = func(kind record.Kind) bool { return kind == record.KindCertificate }
		c.Adapt = transfer.AsCopies(h.self, idText(home.Region))
	}
	if err := c.Run(ctx); err != nil {
		return err
	}
	return h.markMirror(ctx, ns, hold.Epoch, false)
}

// expectsCertificates reports whether a mirror has a certificate that names this region.
func (h *Host) expectsCertificates(ns registry.NamespaceKey) bool {
	for c := range h.cfg.Views.View().Certificates(ns) {
		if slices.Contains(c.Message.GetRegions(), h.self) {
			return true
		}
	}
	return false
}
