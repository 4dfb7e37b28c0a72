package figures

import (
	"cmp"
	"slices"
	"unique"

	"supercluster/xds/envoystats"
	"supercluster/xds/resources"
)

// index says what the statistics at the positions of a report count. A proxy sends the same names in the same order until
// it gains or loses a statistic.
type index struct {
	// sent are the counters of the responses that clients got.
	sent []position
	// positions has those of the first source, then those of the second, and so on.
	positions []position
	sources   []source
}

type position struct {
	stat   int32
	figure resources.Figure
}

// source is a service or route in a report.
type source struct {
	// series is nil until it has found a place in the table.
	series *series
	// Thousands of proxies report the same names.
	of        unique.Handle[subject]
	positions int
}

// indexOf also returns the size of the index, including the names that the table will reject.
func indexOf(stats []envoystats.Stat) (x index, entries int) {
	type found struct {
		position
		source int
	}
	all, numbers := make([]found, 0, len(stats)), map[subject]int{}
	for i := range stats {
		if class, ok := resources.ParseSent(stats[i].Name); ok {
			x.sent = append(x.sent, position{int32(i), class})
		} else if name, route, figure, ok := resources.ParseFigure(stats[i].Name); ok {
			of := subject{route, name}
			n, known := numbers[of]
			if !known {
				n = len(x.sources)
				numbers[of], x.sources = n, append(x.sources, source{of: unique.Make(of)})
				entries += envoystats.Entries(name)
			}
			x.sources[n].positions++
			all = append(all, found{position{int32(i), figure}, n})
		}
	}
	slices.SortStableFunc(all, func(a, b found) int { return cmp.Compare(a.source, b.source) })
	x.positions = make([]position, len(all))
	for i, f := range all {
		x.positions[i] = f.position
	}
	return x, entries + (len(x.sent)+len(x.positions))/envoystats.PositionsPerEntry
}

// moment returns when the proxy took a report, or false if the report has no figures.
func (x *index) moment(stats []envoystats.Stat) (int64, bool) {
	for _, list := range [...][]position{x.positions, x.sent} {
		if len(list) > 0 {
			return stats[list[0].stat].At, true
		}
	}
	return 0, false
}

// reserve replaces a proxy's share of Limits.Indexed. If the entries do not fit, it leaves the proxy none and returns false.
func (s *Server) reserve(p *proxy, entries int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	others := s.table.indexed - p.indexed
	fits := others+entries <= s.limits.Indexed
	if !fits {
		entries = 0
	}
	p.indexed, s.table.indexed = entries, others+entries
	return fits
}

func (p *proxy) dropIndex() {
	p.layout, p.index = envoystats.Layout{}, index{}
	if p.Follower != nil {
		p.Follower.Resolve(nil)
	}
}
