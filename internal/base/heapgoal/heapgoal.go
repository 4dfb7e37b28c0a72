// Package heapgoal keeps a process with a small heap from collecting garbage many times a second, and a server with a
// large heap from holding as much garbage as data.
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

// The heap of a server doubles only up to large bytes. Beyond that it grows by its live size divided by largeDivisor,
// which multiplies the number of collections by as much.
const (
	large        = 640 << 20
	largeDivisor = 3
)

// runtimeMinimum is the smallest goal of the runtime at GOGC=100. It grows with the percentage.
const runtimeMinimum = 4 << 20

var started sync.Once

// Start applies these limits for the rest of the process, unless GOGC is set. GOMEMLIMIT still takes precedence.
func Start() {
	if os.Getenv("GOGC") == "" {
		started.Do(func() { adjust(100) })
	}
}

// roomy is the goal up to which the heap of a proxy may grow to four times its live size. It is 0 in a server.
var roomy atomic.Uint64

// StartForProxy is Start for a process whose live heap is mostly configuration. A large route table then
// does not make each request pay for more collections.
func StartForProxy() {
	roomy.Store(256 << 20)
	Start()
}

// adjust sets the percentage for the current live heap, and runs again after the next collection.
func adjust(current int) {
	next := percent(sizes())
	if next != current { // a change stops the world
		debug.SetGCPercent(next)
	}
	// An object with a pointer has an allocation of its own, so the next collection frees it.
	runtime.AddCleanup(new(*byte), adjust, next)
}

// sizes returns the bytes that the last collection has marked in the heap, and scanned outside of it.
func sizes() (live, roots uint64) {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64() + samples[2].Value.Uint64()
}

// percent returns the GOGC at which the goal, live + (live + roots) * GOGC / 100, leaves room for the allowed garbage.
// By default, each byte of a stack would add one to the goal, and every idle connection has several stacks.
func percent(live, roots uint64) int {
	const step = 5
	garbage := max(2*live, minimum, min(4*live, roomy.Load())) - live
	lowest := uint64(50) // stacks must be scanned too, so very many do raise the goal
	if roomy.Load() == 0 && 2*live > large {
		garbage, lowest = max(large, live+live/largeDivisor)-live, 25
	}
	return int(max(lowest, 100*garbage/max(live+roots, runtimeMinimum)/step*step))
}
