//go:build integration

package wire

import (
	"slices"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

func TestLiveness_PartitionAndHeal(t *testing.T) {
	m := newMesh(t, "n1", "n2", "n3")
	faults := &scripted{cut: map[string]bool{}}
	for _, name := range []string{"n1", "n2", "n3"} {
		cfg := m.config(name)
		cfg.Faults = faults
		m.run(cfg, handle(2, echo))
	}
	n1 := m.wires["n1"]
	wait.For(t, patience, "all hear all", func() bool { return len(n1.Alive()) == 3 && len(m.wires["n3"].Alive()) == 3 })
	faults.set(func(s *scripted) { s.cut["n1>n3"], s.cut["n3>n1"] = true, true })
	cut := time.Now()
	var stillAlive time.Duration // a stall cannot make this longer
	wait.For(t, patience, "n1 misses n3", func() bool {
		asked, alive := time.Since(cut), n1.Alive()
		if slices.Contains(alive, "n3") {
			stillAlive = asked
		}
		return slices.Equal(alive, []string{"n1", "n2"})
	})
	if took := time.Since(cut); took < DeadAfter-pingEvery-200*time.Millisecond || stillAlive > DeadAfter+pingEvery {
		t.Errorf("noticed after %v", took)
	}
	faults.set(func(s *scripted) { clear(s.cut) })
	wait.For(t, 5*time.Second, "n1 hears n3 again", func() bool { return len(n1.Alive()) == 3 })
	wait.For(t, 5*time.Second, "calls work again", func() bool {
		_, err := n1.Call(testContext(t, time.Second), "n3", 2, nil)
		return err == nil
	})
}
