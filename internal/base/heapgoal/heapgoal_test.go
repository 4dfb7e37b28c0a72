package heapgoal

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"

	"supercluster/internal/testutil/wait"
)

func read(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestStart(t *testing.T) {
	const gogc, goal = "/gc/gogc:percent", "/gc/heap/goal:bytes"
	t.Setenv("GOGC", "50")
	debug.SetGCPercent(50)
	if Start(); read(gogc) != 50 {
		t.Fatalf("GOGC=50 was changed to %d", read(gogc))
	}
	t.Setenv("GOGC", "")
	Start()
	for _, size := range []uint64{0, minimum / 4, minimum, minimum / 8} {
		live, want := make([]byte, size), max(minimum, 2*size)
		wait.For(t, time.Minute, "the goal follows the live heap", func() bool {
			runtime.GC()
			return read(goal) > want*9/10 && read(goal) < want*11/10
		})
		runtime.KeepAlive(live)
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(minimum / 2))
	if got := read(goal); got > minimum/2 {
		t.Errorf("the goal of %d bytes exceeds the memory limit", got)
	}
}

func TestPercent_IgnoresStacksWithinALimit(t *testing.T) {
	for roots, want := range map[uint64]int{0: 100, minimum / 4: 80, 10 * minimum: 50} {
		if got := percent(minimum, roots); got != want {
			t.Errorf("with %d bytes of stacks: got %d, want %d", roots, got, want)
		}
	}
}

func TestPercent_LimitsTheGarbageOfALargeServer(t *testing.T) {
	for live, want := range map[uint64]int{large / 2: 100, large * 2 / 3: 50, large: 30, 100 * large: 30} {
		if got := percent(live, 0); got != want {
			t.Errorf("with %d live bytes: got %d, want %d", live, got, want)
		}
	}
	defer roomy.Store(roomy.Swap(256 << 20))
	if got := percent(100*large, 0); got != 100 {
		t.Errorf("a proxy: got %d, want 100", got)
	}
}
