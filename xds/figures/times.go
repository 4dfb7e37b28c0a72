package figures

import (
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/xds/envoystats"
)

// TimesOf returns the samples of a histogram in the buckets of resources.FigureBounds.
func TimesOf(histogram *envoystats.Stat) [buckets]float64 {
	var c counts
	c.spread(histogram)
	return c.times
}

// Latencies estimates the median and the 99th percentile from such buckets. Both are nil without samples.
func Latencies(times []float64) (p50, p99 *durationpb.Duration) {
	return quantile(times, 0.5), quantile(times, 0.99)
}
