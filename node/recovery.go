package node

import (
	"context"

	"supercluster/internal/global/outdated"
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
	if f := r.later.federation; f != nil {
		if err := f.Gate().AwaitPeers(ctx, op); err != nil {
			return record.Result{}, err
		}
	}
	return r.Region.Propose(ctx, op)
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
	id, err := region.StoredID(p.config.DataDir)
	return p.bootstrap && !p.dev && err == nil && id == [16]byte{}
}
