package callgraph

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoystats"
	"supercluster/xds/figures"
	"supercluster/xds/resources"
)

// responses counts the allowed requests whose result is known.
type responses struct {
	count, errors uint64
	// times are only used for estimates, so they trade precision for memory.
	times [len(resources.FigureBounds) + 1]float32
}

func (r *responses) add(o *responses) {
	r.count, r.errors = r.count+o.count, r.errors+o.errors
	for i, n := range o.times {
		r.times[i] += n
	}
}

func (r *responses) addTimes(histogram *envoystats.Stat) {
	for i, n := range figures.TimesOf(histogram) {
		r.times[i] += float32(n)
	}
}

// message returns nil if no request was measured.
func (r *responses) message() *pb.GraphResponses {
	if r.count == 0 {
		return nil
	}
	// Envoy reads histograms before counters, so an error can arrive one report before its request.
	m := &pb.GraphResponses{Count: r.count, Errors: min(r.errors, r.count), Times: make([]float64, len(r.times))}
	for i, n := range r.times {
		m.Times[i] = float64(n)
	}
	m.ErrorPercent = 100 * float64(m.GetErrors()) / float64(r.count)
	m.P50, m.P99 = figures.Latencies(m.GetTimes())
	return m
}

// mergeResponses adds up what several nodes know about an edge. Any part can be nil.
func mergeResponses(parts ...*pb.GraphResponses) *pb.GraphResponses {
	var sum responses
	for _, m := range parts {
		sum.count, sum.errors = sum.count+m.GetCount(), sum.errors+m.GetErrors()
		for i := range min(len(sum.times), len(m.GetTimes())) {
			sum.times[i] += float32(m.GetTimes()[i])
		}
	}
	return sum.message()
}
