//go:build integration

package federation

import (
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

// The report of a healing, with what could not be healed, outlives the leader that healed and the processes of all nodes.
func TestHealing_ReportIsKept(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, _, _ := w.restored()
		w.heal(a, b) // gamma is not reached
		a.staysFenced("gamma has not responded")
		a.acceptsLoss()
		report := a.status().GetHealing()
		if len(report.GetLost()) < 2 || report.GetAt() == nil || report.GetRestored() != 118 {
			t.Fatalf("report %v", report)
		}
		second := a.start("n2")
		a.shows(second, report)
		a.store.Elect("n2")
		a.servers[0].stop()
		a.shows(second, report)
		second.stop()
		third := a.start("n3")
		a.store.Elect("n3")
		a.shows(third, report)
		if at := third.fed.healer.Unkept(); at != nil {
			t.Errorf("the node holds %v itself", at)
		}
	})
}
