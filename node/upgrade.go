package node

import (
	"context"

	"supercluster/api/vault/vaultengines"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/upgrade"
	"supercluster/upgrade/floor"
)

// newFloor delays the later features until the region has the lowest feature level that serves. While an operator has to
// act, it opens the ports of the API, which then serves only what is needed for that.
func newFloor(e env, api *pendingAPI) feature {
	reached := make(chan struct{})
	run := func(ctx context.Context) error {
		select {
		case <-e.region.Ready():
			close(reached)
			<-ctx.Done()
			return nil
		default:
		}
		if !lifecycle.Await(ctx, api.assembled) {
			return nil
		}
		if err := api.listen(ctx, &e.listeners); err != nil {
			return err
		}
		select {
		case <-e.region.Ready():
			e.recent(ctx)
			close(reached)
		case <-api.running.ended:
		case <-ctx.Done():
		}
		return api.running.until(ctx)
	}
	return feature{parts: []lifecycle.Part{{Name: "feature level", Run: run, Ready: reached}}}
}

// unlessHeld keeps the other nodes from calling a feature while the region is below that level.
func unlessHeld(r *region.Region, handle rpcHandler) rpcHandler {
	return func(ctx context.Context, from string, payload []byte) ([]byte, error) {
		select {
		case <-r.Ready():
		default:
			if s := r.Status(); s.RegionID != [16]byte{} && s.FeatureLevel < floor.Level {
				return nil, fault.New(fault.Unavailable, "node %q does not serve until the region's upgrade is finished", s.Node)
			}
		}
		return handle(ctx, from, payload)
	}
}

// newUpgradeSteps brings the records of earlier releases up to date while this node is the leader.
func newUpgradeSteps(e env, engines *vaultengines.Engines, peers *federation.Federation) feature {
	steps := upgrade.Steps{Region: e.region, Views: e.live, Engines: engines, Federation: peers, Log: e.log("upgrade")}
	return task("upgrade steps", steps.Run)
}
