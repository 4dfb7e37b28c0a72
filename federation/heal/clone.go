package heal

import (
	"context"
	"fmt"
	"time"

	"supercluster/region/record"
)

// cloneSlack allows for the clocks of two copies of a region to differ.
const cloneSlack = time.Second

// racesClone reports whether the region may stop waiting because another copy of it is running. Two
// copies often reach different peers, so both would wait forever. The first that starts an
// incarnation fences the other, which keeps its records, so the peers do not have the last ones.
func (h *healing) racesClone(s *survey) bool {
	proof := h.f.fence.proven()
	signedMeanwhile := proof != nil && proof.Time > h.f.fence.guard.Started && proof.Time <= h.row.FencedAt+int64(cloneSlack)
	onlyWaits := len(s.sources) > 0 && len(h.found.Obstacles) == len(h.found.Awaited)
	return signedMeanwhile && onlyWaits && !h.restored() && time.Since(h.f.began) > h.f.here.Tuning.HealWithin/3
}

// yieldToClone turns a blocked healing into the fence of a clone if the peers keep receiving new
// heads of this region. This copy signs none while it is fenced.
func (h *healing) yieldToClone(ctx context.Context) error {
	var newest record.FeedHead
	for channel := range h.Heads {
		if head := h.head(channel); head.Time > newest.Time {
			newest = head
		}
	}
	before := h.f.signed
	h.f.signed = newest.Time
	if h.restored() || before <= h.row.FencedAt || newest.Time <= before || newest.Time > h.f.here.Now().Add(cloneSlack).UnixNano() {
		return nil
	}
	return h.f.fence.set(ctx, &record.SetFence{
		Fence: record.FenceClone, Proof: h.Heads[newest.Channel],
		Reason: fmt.Sprintf("a clone of this region is running: it signed sequence %d of incarnation %d after this region fenced itself",
			newest.Position.Sequence, newest.Position.Incarnation),
	})
}
