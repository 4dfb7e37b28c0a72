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

var resources = []resource{
	{"goroutines", func(u usage) int64 { return u.Goroutines }, 40, 10},
	{"descriptors", func(u usage) int64 { return u.Descriptors }, 20, 10},
	{"heap_bytes", func(u usage) int64 { return u.Heap }, 24 << 20, 25},
	{"resident_bytes", func(u usage) int64 { return u.Resident }, 64 << 20, 50},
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
			if early, late := levels(series); early > 0 || late > 0 {
				all = append(all, growth{Process: process, Resource: r.name, Early: early, Late: late, Limit: early + max(r.slack, early*r.percent/100)})
			}
		}
	}
	return all
}
