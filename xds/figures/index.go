package figures

import (
	"cmp"
	"slices"
	"strings"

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
	// name and route are its subject. The name is dropped once it has a series.
	name      string
	route     bool
	positions int32
}

type sourcePosition struct {
	position
	source int32
}

// indexer is the working memory for building indexes. The zero value is ready.
type indexer struct {
	numbers   map[subject]int32
	sources   []source
	positions []sourcePosition
}

// maxScratch is the number of positions up to which an indexer keeps its memory.
const maxScratch = 1024

// indexOf also returns the size of the index, including the names that the table will reject.
func (w *indexer) indexOf(stats []envoystats.Stat) (x index, entries int) {
	if w.numbers == nil {
		w.numbers = map[subject]int32{}
	}
	defer w.reset()
	for i := range stats {
		if class, ok := resources.ParseSent(stats[i].Name); ok {
			x.sent = append(x.sent, position{int32(i), class})
		} else if name, route, figure, ok := resources.ParseFigure(stats[i].Name); ok {
			n, known := w.numbers[subject{route, name}]
			if !known {
				n = int32(len(w.sources))
				w.numbers[subject{route, name}], w.sources = n, append(w.sources, source{name: strings.Clone(name), route: route})
				entries += envoystats.Entries(name)
			}
			w.sources[n].positions++
			w.positions = append(w.positions, sourcePosition{position{int32(i), figure}, n})
		}
	}
	slices.SortStableFunc(w.positions, func(a, b sourcePosition) int { return cmp.Compare(a.source, b.source) })
	x.sources, x.positions = append(x.sources, w.sources...), make([]position, len(w.positions))
	for i, f := range w.positions {
		x.positions[i] = f.position
	}
	return x, entries + (len(x.sent)+len(x.positions))/envoystats.PositionsPerEntry
}

func (w *indexer) reset() {
	if len(w.positions) > maxScratch {
		*w = indexer{}
	}
	clear(w.numbers)
	clear(w.sources)
	w.sources, w.positions = w.sources[:0], w.positions[:0]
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
