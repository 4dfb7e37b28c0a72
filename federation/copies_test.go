package federation

import (
	"bytes"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// TestShown_Broken: heads that a peer shows and that do not parse end the call, and fence nobody.
func TestShown_Broken(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a := w.region("alpha")
		many := bytes.Repeat([]byte{1, 'x'}, feed.MaxShown+1)
		for what, heads := range map[string][]byte{"cut off": {9, 1}, "no size": {0x80}, "too many": many} {
			if err := a.fed().fence.JudgeAll(t.Context(), heads); fault.KindOf(err) != fault.Invalid {
				t.Errorf("%s: %v", what, err)
			}
		}
		if err := a.fed().fence.JudgeAll(t.Context(), many[2:]); err != nil || a.status().GetFence() != pb.Fence_FENCE_NONE {
			t.Errorf("heads of nobody: %v, fence %v", err, a.status().GetFence())
		}
	})
}

// direct reports whether the config of another region comes by its own link.
func (s *site) direct(o *site) bool {
	via, ok := s.fed().uplinks.Via(feed.ChannelID{Region: o.id, Channel: uint32(record.ClassConfig)})
	return ok && via == o.id
}
