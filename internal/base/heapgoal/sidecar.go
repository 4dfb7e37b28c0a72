package heapgoal

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// sidecarThreads is the number of worker threads that Envoy has as a sidecar. Each has its own caches of memory.
	sidecarThreads = 2
	// quietPercent is the GOGC of a sidecar that allocates little.
	quietPercent = 50
)

// StartForSidecar takes the place of Start, and prefers a small process because a machine runs many sidecars. The heap grows
// by half, or under load by the garbage of one second, up to the goal of Start. GOGC and GOMAXPROCS take precedence.
//
// Call ready once the sidecar serves. It returns the garbage of the start to the system, which would otherwise take minutes.
func StartForSidecar() (ready func()) {
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) > sidecarThreads {
		runtime.GOMAXPROCS(sidecarThreads)
	}
	if os.Getenv("GOGC") != "" {
		return debug.FreeOSMemory
	}
	debug.SetGCPercent(quietPercent)
	return func() {
		debug.FreeOSMemory()
		started.Do(func() { followLoad(pace{percent: quietPercent}) })
	}
}

// pace is the state of a sidecar after a collection.
type pace struct {
	at        time.Time
	allocated uint64
	percent   int
}

// followLoad is adjust for a sidecar.
func followLoad(last pace) {
	samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(samples)
	now := pace{at: time.Now(), allocated: samples[0].Value.Uint64()}
	perSecond := float64(now.allocated-last.allocated) / max(now.at.Sub(last.at), time.Millisecond).Seconds()
	live, roots := sizes()
	now.percent = sidecarPercent(live, roots, uint64(perSecond))
	if now.percent != last.percent {
		debug.SetGCPercent(now.percent)
	}
	runtime.AddCleanup(new(*byte), followLoad, now)
}

func sidecarPercent(live, roots, perSecond uint64) int {
	const step = 25
	needed := int(100 * perSecond / max(live+roots, runtimeMinimum) / step * step)
	return max(quietPercent, min(needed, percent(live, roots)))
}
