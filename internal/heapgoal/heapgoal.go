// Package heapgoal keeps a process with a small heap from collecting garbage many times a second.
//
// The runtime collects when the heap has doubled. Each collection marks the same descriptors, caches and stacks, so a
// busy server with little data spends much of its time on them. See ADR 0036.
package heapgoal

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
)

// minimum is the size in bytes to which the heap may grow before a collection, however little of it is live.
const minimum = 96 << 20

// runtimeMinimum is the smallest goal of the runtime at GOGC=100. It grows with the percentage.
const runtimeMinimum = 4 << 20

var started sync.Once

// Start applies the minimum for the rest of the process, unless GOGC is set. GOMEMLIMIT still takes precedence.
func Start() {
	if os.Getenv("GOGC") == "" {
		started.Do(func() { adjust(100) })
	}
}

// roomy is the goal up to which the heap may grow to four times its live size.
var roomy atomic.Uint64

// StartForProxy is Start for a process whose live heap is mostly configuration. A large route table then
// does not make each request pay for more collections.
func StartForProxy() {
	roomy.Store(256 << 20)
	Start()
}

// adjust sets the percentage for the current live heap, and runs again after the next collection.
func adjust(current int) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}}
	metrics.Read(samples)
	next := percent(samples[0].Value.Uint64(), samples[1].Value.Uint64()+samples[2].Value.Uint64())
	if next != current { // a change stops the world
		debug.SetGCPercent(next)
	}
	// An object with a pointer has an allocation of its own, so the next collection frees it.
	runtime.AddCleanup(new(*byte), adjust, next)
}

// percent returns the GOGC at which the goal, live + (live + roots) * GOGC / 100, is twice the live heap or the minimum.
// By default, each byte of a stack would add one to the goal, and every idle connection has several stacks.
func percent(live, roots uint64) int {
	const step, lowest = 5, 50
	garbage := max(2*live, minimum, min(4*live, roomy.Load())) - live
	return int(max(lowest, 100*garbage/max(live+roots, runtimeMinimum)/step*step))
}
