// Package balance decides how many xDS streams a node ends so that the streams of a region spread evenly over its nodes.
//
// Each node decides by itself, from the loads that the others report. It begins when it has a tenth more than its share, and
// ends streams in waves until it is within a fiftieth. A server cannot tell a client where to go. So the node checks after each
// wave that the region has become more even, and gives up otherwise: its clients may be unable to reach the emptier nodes.
package balance

import (
	"cmp"
	"maps"
	"slices"
)

// Load is what a node that accepts streams reports to the others.
type Load struct {
	Streams int `json:"streams"`
	Limit   int `json:"limit"`
	// Started identifies the run of its process.
	Started int64 `json:"started"`
	// Loading is set while new streams wait for their first responses.
	Loading bool `json:"loading,omitempty"`
}

const (
	// settleRounds is how long the same nodes must have been ready before streams are moved.
	settleRounds = 10
	// A wave ends streams for moveRounds, and then gives their clients landRounds to connect.
	moveRounds, landRounds = 5, 3
	// minWave is the size of a wave in a small fleet, and minTries the moves that are tried there without success.
	minWave, minTries = 4, 8
	// minArrivals is the growth in one round above which a small fleet counts as loading.
	minArrivals = 10
)

// Planner plans the moves of one node. It is not safe for concurrent use.
type Planner struct {
	node  string
	ready map[string]int64 // the nodes of the last round, with Load.Started
	// seen are the nodes that were ready when the planner gave up.
	seen   map[string]int64
	steady int // rounds with these nodes
	// quietAt is the value of steady at which no node will have been loading for landRounds.
	quietAt int
	total   int // streams of the region in the last round

	attempt *attempt // nil while the node has its share
	// gaveUpAt is the unevenness at which the last attempt failed; 0 if it did not.
	gaveUpAt int
}

// attempt is a series of waves.
type attempt struct {
	total int // streams of the region at its start; those on their way are counted nowhere
	// best is the least unevenness so far, and tried the number of moves since then.
	best, tried int
	// left are the moves that remain in this wave, and round is its age.
	left, round int
}

// NewPlanner returns the planner of a node.
func NewPlanner(node string) *Planner { return &Planner{node: node} }

// GaveUp reports whether the node has more than its share but moves no streams, because that did not help. It tries again when
// a node starts or the unevenness has doubled.
func (p *Planner) GaveUp() bool { return p.gaveUpAt > 0 }

// Next returns how many streams to end in this round, given the loads of the ready nodes.
func (p *Planner) Next(loads map[string]Load) int {
	p.follow(loads)
	total, loading := 0, false
	for _, l := range loads {
		total, loading = total+l.Streams, loading || l.Loading
	}
	// Clients that wait for their TLS handshakes are in no queue of streams, but the total shows that they keep arriving.
	loading = loading || p.steady > 0 && total-p.total > max(minArrivals, total/200)
	p.total = total
	if loading && p.attempt == nil { // a moved client would queue behind those streams, whose arrival changes the shares
		p.quietAt = p.steady + landRounds
	}
	own, ready := loads[p.node]
	if !ready || p.steady < max(settleRounds, p.quietAt) {
		return 0
	}
	a := p.attempt
	if a != nil && a.round < moveRounds+landRounds {
		return a.step()
	}
	if a != nil {
		total = max(total, a.total)
	}
	share := shareOf(loads, total)
	excess, uneven := own.Streams-share, unevenness(loads, share)
	switch {
	case excess <= share/50:
		p.attempt, p.gaveUpAt = nil, 0
		return 0
	case a == nil && (excess <= max(share/10, 2) || uneven < 2*p.gaveUpAt):
		return 0
	case a == nil:
		a = &attempt{total: total, best: uneven}
		p.attempt, p.gaveUpAt = a, 0
	case uneven <= a.best-max(1, a.tried/8):
		a.best, a.tried = uneven, 0
	case a.tried >= max(minTries, min(own.Streams/5, 2*excess)):
		p.attempt, p.gaveUpAt, p.seen = nil, uneven, maps.Clone(p.ready)
		return 0
	}
	a.left, a.round = min(excess, max(minWave, own.Streams/8)), 0
	a.tried += a.left
	return a.step()
}

// follow starts over if other nodes are ready than in the last round.
func (p *Planner) follow(loads map[string]Load) {
	if maps.EqualFunc(p.ready, loads, func(started int64, l Load) bool { return started == l.Started }) {
		p.steady++
		return
	}
	p.ready, p.steady, p.quietAt, p.attempt = make(map[string]int64, len(loads)), 0, 0, nil
	for node, l := range loads {
		p.ready[node] = l.Started
		if started, known := p.seen[node]; !known || started != l.Started {
			p.gaveUpAt = 0
		}
	}
}

// step returns the moves of the next round of a wave.
func (a *attempt) step() int {
	rounds := max(moveRounds-a.round, 1)
	n := (a.left + rounds - 1) / rounds
	a.left -= n
	a.round++
	return n
}

// shareOf returns the streams of a node if all have equally many, rounded up. Nodes with a lower limit have only that many.
func shareOf(loads map[string]Load, total int) (share int) {
	nodes := slices.SortedFunc(maps.Values(loads), func(a, b Load) int { return cmp.Compare(a.Limit, b.Limit) })
	for n, l := range nodes {
		left := len(nodes) - n
		if share = (total + left - 1) / left; share <= l.Limit {
			break
		}
		total -= l.Limit
	}
	return share
}

// unevenness returns the streams that nodes have beyond their share.
func unevenness(loads map[string]Load, share int) (sum int) {
	for _, l := range loads {
		sum += max(l.Streams-share, 0)
	}
	return sum
}
