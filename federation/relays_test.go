package federation

import (
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

func TestRelay_CallThroughAFollower(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, _ := w.three()
		follower := b.start("follower")
		w.converge(15 * time.Second)
		if _, err := follower.fed.relays.send(t.Context(), a.id, nil); err == nil || !strings.Contains(err.Error(), "a relayed call is malformed") {
			t.Errorf("the home's response to an empty packet is %v", err)
		}
	})
}
