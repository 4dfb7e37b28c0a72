package soak

import (
	"maps"
	"slices"
)

// resource is something that a process must not use more and more of.
type resource struct {
	name string
	of   func(usage) int64
	// It may grow by slack, or by percent of its early level if that is more.
	slack, percent int64
}

// Some things vary by more than the slack within bounds that a server sets. They are deducted as far as they are in use, and only up to
// those bounds, so that a leak of connections or of memtables still counts.
const (
	// stores is the region's own and its replica of the group.
	stores = 2
	// A link has one to four connections, depending on its round trip and backlog. Each store has a link to and from each of three peers,
	// and the replica a Raft connection to and from each of six others.
	maxLinkConnections = stores*4*2*3 + 2*6
	// goroutinesPerConnection is the average of a dialed and an accepted extra connection, each with a substream of three classes.
	goroutinesPerConnection = 17
	// maxDatabaseBytes is the size of Pebble's caches in region/store, which include the memtables. They start small and double.
	maxDatabaseBytes = stores * 64 << 20
	// maxTailBytes is how much of the newest log entries region/schedule has a node keep.
	maxTailBytes = stores * 64 << 20
	// tailError is three standard errors of the estimate of a full tail, from a profile with a sample for every 512 KiB.
	tailError = 24 << 20
	// maxTables is how many table files region/store lets Pebble keep open. Their number follows the stored history.
	maxTables = stores * 256
	// heapHeadroom is the factor by which the heap grows between two collections.
	heapHeadroom = 2
)

// otherGoroutines returns the goroutines that connections to other regions do not explain.
func (u usage) otherGoroutines() int64 {
	return u.Goroutines - goroutinesPerConnection*min(u.Connections, maxLinkConnections)
}

// boundedBytes returns the part of the heap that fills up to a bound.
func (u usage) boundedBytes() int64 {
	return min(u.Database, maxDatabaseBytes) + min(u.Tail, maxTailBytes+tailError)
}

var resources = []resource{
	{"goroutines", usage.otherGoroutines, 40, 10},
	{"descriptors", func(u usage) int64 { return u.Descriptors - min(u.Tables, maxTables) }, 20, 10},
	{"heap_bytes", func(u usage) int64 { return u.Heap - u.boundedBytes() }, 24 << 20, 25},
	{"resident_bytes", func(u usage) int64 { return u.Resident - heapHeadroom*u.boundedBytes() }, 64 << 20, 50},
}

// growth compares the early and the late use of a resource by a process.
type growth struct {
	Process  string `json:"process"`
	Resource string `json:"resource"`
	Early    int64  `json:"early"`
	Late     int64  `json:"late"`
	Limit    int64  `json:"limit"`
}

func (g growth) leaks() bool { return g.Late > g.Limit }

// levels drops the first quarter of a series as warm-up, and returns the medians of the first and the last third of the rest.
// Medians ignore a point at which, for example, many clients happened to use one node. The series has at least minRounds points.
func levels(series []int64) (early, late int64) {
	series = series[len(series)/4:]
	third := len(series) / 3
	return median(series[:third]), median(series[len(series)-third:])
}

func median(values []int64) int64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// growths judges each resource that each process reports. It returns nothing if there are too few points to judge.
func growths(points []point) (all []growth) {
	if len(points) < minRounds {
		return nil
	}
	for _, process := range slices.Sorted(maps.Keys(points[0].Usage)) {
		for _, r := range resources {
			var series []int64
			for _, p := range points {
				series = append(series, r.of(p.Usage[process]))
			}
			if early, late := levels(series); early != 0 || late != 0 {
				all = append(all, growth{Process: process, Resource: r.name, Early: early, Late: late, Limit: early + max(r.slack, early*r.percent/100)})
			}
		}
	}
	return all
}
