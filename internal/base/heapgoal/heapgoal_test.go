package heapgoal

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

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

func TestSidecarPercent(t *testing.T) {
	const live = minimum / 8
	for perSecond, want := range map[uint64]int{0: 50, live / 4: 50, 2 * live: 200, 100 * live: 700} {
		if got := sidecarPercent(live, 0, perSecond); got != want {
			t.Errorf("with %d bytes a second: got %d, want %d", perSecond, got, want)
		}
	}
}

var garbage []byte

// It runs in a new process, because the settings last.
func TestStartForSidecar(t *testing.T) {
	if os.Getenv("SIDECAR_TEST") != "" {
		runtime.GOMAXPROCS(8)
		StartForSidecar()()
		const gogc = "/gc/gogc:percent"
		fmt.Printf("%d %d\n", read(gogc), runtime.GOMAXPROCS(0))
		if os.Getenv("GOGC") == "" {
			wait.For(t, time.Minute, "the goal rises under load", func() bool {
				for range 64 {
					garbage = make([]byte, 1<<20)
				}
				return read(gogc) > quietPercent
			})
			wait.For(t, time.Minute, "the goal falls again", func() bool { runtime.GC(); return read(gogc) == quietPercent })
		}
		return
	}
	for setting, want := range map[string]string{"GOGC=": "50 2\n", "GOGC=200": "200 2\n", "GOMAXPROCS=8": "50 8\n"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestStartForSidecar$")
		cmd.Env = append(os.Environ(), "SIDECAR_TEST=1", "GOGC=", "GOMAXPROCS=", setting)
		if out, err := cmd.Output(); err != nil || !strings.HasPrefix(string(out), want) {
			t.Errorf("with %s: got %q, %v, want %q", setting, out, err, want)
		}
	}
}
