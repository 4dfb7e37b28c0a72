package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/roster"
)

// refoundEvery is the pause between two rounds of mayRefound.
const refoundEvery = 250 * time.Millisecond

// mayRefound waits until the region is proved to have existed, and every other member confirms that it has no record of this
// node. Unlike a first start, it never proceeds without a member, which may be the one that has its disk.
func (f *Folder) mayRefound(ctx context.Context, cfg FolderConfig) error {
	own := roster.History{Stage: roster.StageNew, Origin: 1, Founders: slices.Sorted(slices.Values(cfg.Members))}
	if cfg.Announce != nil {
		cfg.Announce(&own)
	}
	answering, logged := false, 0
	for remindAt := time.Now(); ctx.Err() == nil; lifecycle.Sleep(ctx, refoundEvery) {
		missing := cfg.Refound()
		if missing == nil && !answering { // not earlier, because the answer lets others begin
			answering = true
			cfg.AnswerProbes(ProbeNew)
		}
		answers := probeMembers(ctx, cfg)
		_, known := mayBeNew(cfg, answers)
		_, other := checkFounders(cfg, own, answers)
		if err := cmp.Or(f.replaced(), known, other); err != nil {
			return err
		}
		if at := slices.IndexFunc(answers, func(a probed) bool { return a.result != ProbeNew }); missing == nil && at >= 0 {
			missing = fault.New(fault.Unavailable, "node %q has not confirmed that it has lost its data too", answers[at].member)
		}
		if missing == nil {
			cfg.Log.Warn("all voters of the region have lost their data; founding it again to recover from its peers")
			return nil
		}
		if time.Now().After(remindAt) {
			logged++
			remindAt = time.Now().Add(retry.Pause(firstRemind, lastRemind, logged))
			cfg.Log.Warn("the data directory is empty; waiting to recover the region from its peers", "reason", missing.Error(),
				"hint", "to start a new region, add --bootstrap; to add or replace a node, use `supercluster join`")
		}
	}
	return fault.Wrap(fault.Canceled, ctx.Err(), "startup was canceled while waiting for the peers of the region")
}
