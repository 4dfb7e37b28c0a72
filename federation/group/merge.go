package group

import (
	"context"

	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
)

// If several members have data in a namespace, one of them copies its data to the group. The others then add theirs, one after another.
// Each keeps its own data until the group has all of it, so a conflict loses nothing.

// mergeAll compares this region's data with what the group has, or in stepMerge adds it.
func (j job) mergeAll(ctx context.Context) error {
	h, write, epoch := j.host, j.step == stepMerge, j.id-2
	if write {
		epoch = j.id
	}
	if err := j.prepare(ctx, epoch); err != nil {
		return err
	}
	at, _ := h.holdIn(j.ns, 0)
	if mirrored, err := h.hasMirror(at); err != nil || mirrored { // after a restore; its secrets have no values
		return err
	}
	from, err := h.cfg.Data.Open(j.ns)
	if err != nil {
		return err
	}
	defer from.Close()
	if write && from.Hold != j.id {
		return errChanged
	}
	offer, err := from.OfferAsMember()
	if err != nil || offer.Len() == 0 {
		return err
	}
	progress := j.progress(ctx)
	result, err := offer.Send(ctx, write, func(call transfer.Merge, done int) (transfer.Merged, error) {
		progress(uint64(done))
		return j.accept(ctx, call, epoch)
	})
	switch {
	case result.Obstacle != "":
		return fault.New(fault.Conflict, "the data cannot be merged with that of the other regions: %s", result.Obstacle).
			WithHint("change that in one of the regions, and repeat the command")
	case err == nil && result.Conflicts() != "":
		return fault.New(fault.Conflict, "names are also in use in another region: %s", result.Conflicts()).
			WithHint("%s", transfer.ConflictHint)
	}
	return err
}

// accept passes one call of a merge to the group's store, whose hold must have an epoch.
func (j job) accept(ctx context.Context, call transfer.Merge, epoch uint64) (answer transfer.Merged, _ error) {
	if err := j.views.Wait(ctx, j.store.Freshness().Positions); err != nil { // for what the last call has written
		return answer, err
	}
	to, err := j.data.Open(j.ns)
	if err != nil {
		return answer, err
	}
	defer to.Close()
	if to.Hold != epoch {
		return answer, errChanged
	}
	answer, err = to.Accept(ctx, call, transfer.Sender{Actor: "federation", Member: true})
	if fault.Is(err, fault.Conflict) { // with a write of this region's former leader
		err = errChanged
	}
	return answer, err
}
