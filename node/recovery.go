package node

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"supercluster/federation/outdated"
	"supercluster/node/config"
	"supercluster/region"
	"supercluster/region/record"
)

// gatedRegion is the region as clients see it: behind the gate that protects them from old data.
type gatedRegion struct {
	*region.Region
	later *late
}

// Gate is called by outdated.GateOf, once the node runs.
func (r gatedRegion) Gate() outdated.Gate {
	if r.later.federation == nil {
		return outdated.GateOf(nil)
	}
	return r.later.federation.Gate()
}

// Propose delays a federated write while the region may have missed a takeover.
func (r gatedRegion) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	if err := r.awaitPeers(ctx, op); err != nil {
		return record.Result{}, err
	}
	return r.Region.Propose(ctx, op)
}

// Submit has the same delay as Propose.
func (r gatedRegion) Submit(ctx context.Context, op record.Op, done func(record.Result, error)) error {
	if err := r.awaitPeers(ctx, op); err != nil {
		return err
	}
	return r.Region.Submit(ctx, op, done)
}

func (r gatedRegion) awaitPeers(ctx context.Context, op record.Op) error {
	if f := r.later.federation; f != nil {
		return f.Gate().AwaitPeers(ctx, op)
	}
	return nil
}

// AwaitKeys is called before a linearizable read of keys.
func (r gatedRegion) AwaitKeys(ctx context.Context, tenant, namespace uint32) error {
	if f := r.later.federation; f != nil {
		return f.Gate().AwaitKeys(ctx, tenant, namespace)
	}
	return nil
}

// AwaitHome is called before this region answers as the home of placed records.
func (r gatedRegion) AwaitHome(ctx context.Context, tenant, namespace uint32, write bool) error {
	if f := r.later.federation; f != nil {
		return f.Gate().AwaitHome(ctx, tenant, namespace, write)
	}
	return nil
}

// AwaitCheck is called by the store of secrets.
func (r gatedRegion) AwaitCheck(ctx context.Context) error {
	if f := r.later.federation; f != nil {
		return f.Gate().AwaitCheck(ctx)
	}
	return nil
}

// incomplete reports whether the region is known to lack records, or is about to find out.
func (r gatedRegion) incomplete() bool {
	phase, _ := r.Gate().Phase()
	return phase.Incomplete() || r.Gate().Blank()
}

// founds reports whether this node is about to create a region without data. It must be called before the region runs.
func (p *process) founds() bool {
	return (p.bootstrap && !p.dev || p.dev && hadPeers(p.config)) && p.isEmpty() || p.refounds()
}

func (p *process) isEmpty() bool {
	id, err := region.StoredID(p.config.DataDir)
	return err == nil && id == [16]byte{}
}

// federatedFile marks the identity of a region that dev has joined to others.
func federatedFile(c config.Server) string { return filepath.Join(c.Identity.Dir, "federated") }

func hadPeers(c config.Server) bool {
	_, err := os.Stat(federatedFile(c))
	return c.Federation.HostGroup && err == nil
}

// hasOldIdentity reports whether the identity is too old to assume that a region without data is new. --bootstrap may have been
// left in a unit file.
func (p *process) hasOldIdentity() bool {
	return !p.dev && time.Since(p.identity.Created) > 24*time.Hour
}
