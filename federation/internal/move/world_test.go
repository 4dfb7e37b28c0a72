package move

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// change is an increment of the one record. It carries its request ID to every copy.
type change struct {
	request  int
	revision uint64
	// after is the request whose result the writer had read.
	after int
}

// records is a copy of the placement.
type records struct {
	step    Attempt // the head of the chain that it belongs to
	upTo    uint64  // the revision of the home
	changes []change
}

func (r records) last() change { return r.changes[len(r.changes)-1] }

// site is a region. Its states and its records reach the others separately, so in no common order.
type site struct {
	State
	records
	superseded []change
	// held has every change that the region's copy has had.
	held map[change]bool
	// states and copies are everything that the region has published, and seenState and seenCopy the
	// indexes of the newest ones that it has received from each region.
	states              []State
	copies              []records
	seenState, seenCopy []int
}

// write is a conditional write that its client repeats until it gets a response.
type write struct {
	request int
	read    change
}

// rules select the operator's actions, and each of the others seeds a fault.
type rules struct {
	takeovers, force bool

	resumeOnTimeout, forgetRefusals, acceptBehind, forgetVotes, ignoreOutcomes bool
	forgetRequests, releaseLastChange, equalJumps, ignoreLocal, onlyHomesList  bool
}

type world struct {
	rules
	*rand.Rand
	sites   []*site
	pending []write
	// acknowledged has the requests that succeeded.
	acknowledged []int
	// lost is the region that has stopped for good, or nil.
	lost     *site
	settling bool
	nextID   int
	counts   map[string]int
	err      error
}

func newWorld(seed uint64, r rules, counts map[string]int) *world {
	w := &world{rules: r, Rand: rand.New(rand.NewPCG(seed, 0)), nextID: 1, counts: counts}
	n := 2 + w.IntN(4)
	for i := range n {
		s := &site{State: State{Self: Region{byte(i + 1)}, Chain: Chain{{Home: Region{1}}}}, held: map[change]bool{}, seenState: make([]int, n), seenCopy: make([]int, n)}
		s.Revision, s.Local, s.changes = 1, seed%2<<41+w.Uint64N(5), []change{{revision: 1}}
		s.publish()
		w.sites = append(w.sites, s)
	}
	return w
}

func (w *world) id() int { w.nextID++; return w.nextID }

func (w *world) failf(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

func (s *site) publish() {
	for _, c := range s.changes {
		s.held[c] = true
	}
	s.step, s.upTo = s.Chain.Head().ID, s.Revision
	s.states, s.copies = append(s.states, s.State), append(s.copies, s.records)
}

// heard returns a state that a region has received from another. It is sometimes an earlier one.
func (w *world) heard(s *site, from int) State {
	at := s.seenState[from]
	if !w.settling && w.IntN(8) == 0 {
		at = w.IntN(at + 1)
	}
	return w.sites[from].states[at]
}

func (w *world) peers(s *site) (all []State) {
	for i, p := range w.sites {
		if p != s && p != w.lost {
			all = append(all, w.heard(s, i))
		}
	}
	return all
}

func (w *world) survivors() []*site {
	return slices.DeleteFunc(slices.Clone(w.sites), func(s *site) bool { return s == w.lost })
}

// receive delivers some or all of what a region has published.
func (w *world) receive(s *site, from int, all bool) {
	advance := func(seen *int, published int) {
		if all || w.IntN(2) == 0 {
			*seen = published - 1
		} else if w.IntN(2) == 0 {
			*seen += w.IntN(published - *seen)
		}
	}
	advance(&s.seenState[from], len(w.sites[from].states))
	advance(&s.seenCopy[from], len(w.sites[from].copies))
}

// lead runs the leader task of a region for what it has received from a peer.
func (w *world) lead(s *site, from int) {
	peer := w.heard(s, from)
	if s.Observe(&peer); w.ignoreOutcomes && s.Vote.Region == peer.Self && peer.Attempts >= s.Vote.Number && peer.Vote != s.Vote {
		s.Vote = Attempt{}
	}
	w.copyRecords(s, peer.Chain, w.sites[from].copies[s.seenCopy[from]])
	if w.acceptBehind {
		peer.Release.Revision = s.Revision
	}
	if s.Accept(&peer) {
		if w.counts["move"]++; w.releaseLastChange {
			s.Revision = s.last().revision
		}
	}
	s.Support(&peer)
	w.takeOver(s, "takeover", func(peers []State) error { return s.TakeOver(peers, len(w.sites)) })
}

// copyRecords follows a chain if the records belong to it, and imports them if they are newer.
func (w *world) copyRecords(s *site, chain Chain, theirs records) {
	if before := s.Chain; theirs.step == chain.Head().ID {
		kept, followed := s.Follow(chain, theirs.upTo)
		for _, c := range s.changes {
			if followed && (c.revision <= kept) != slices.Contains(theirs.changes, c) {
				w.failf("a region misjudges which of its changes are superseded")
			}
			if c.revision > kept && !takeoverBetween(before, chain) {
				w.failf("a move has set changes aside")
			}
			if c.revision > kept && (before.Head().Home == s.Self || !w.onlyHomesList) {
				s.superseded = append(s.superseded, c)
			}
		}
	}
	if theirs.step == s.Chain.Head().ID && theirs.upTo >= s.Revision {
		s.changes, s.Revision = theirs.changes, theirs.upTo
	}
}

func takeoverBetween(a, b Chain) bool {
	own, theirs := a.fork(b)
	return own.hasTakeover() || theirs.hasTakeover()
}

func (w *world) takeOver(s *site, kind string, complete func([]State) error) {
	before, peers := s.State, w.peers(s)
	if w.ignoreLocal {
		s.Local = 0
	}
	err := complete(peers)
	if s.Local = before.Local; err != nil {
		return
	}
	if slices.ContainsFunc(peers, func(p State) bool {
		return p.Chain.Head().ID == before.Chain.Head().ID && p.Revision > s.Chain.Head().Revision
	}) {
		w.failf("a takeover has ignored a newer copy")
	}
	if w.counts[kind]++; w.equalJumps {
		s.Revision = max(before.Revision, s.Local) + minJump
	}
}

// send makes an attempt at a write. The response is lost one time in three.
func (w *world) send(s *site, at int) {
	if !s.Writable() {
		return
	}
	op := w.pending[at]
	known := s.changes
	if w.forgetRequests {
		known = slices.DeleteFunc(slices.Clone(known), func(c change) bool { return c.revision <= s.Chain.Head().Revision })
	}
	succeeded := slices.ContainsFunc(known, func(c change) bool { return c.request == op.request })
	if !succeeded && s.last().revision == op.read.revision {
		s.Local = max(s.Local, s.Revision) + 1
		s.Revision = s.Local
		s.changes, succeeded = append(slices.Clip(s.changes), change{op.request, s.Revision, op.read.request}), true
	}
	if w.IntN(3) == 0 {
		return
	}
	if w.pending = slices.Delete(w.pending, at, at+1); succeeded {
		w.acknowledged = append(w.acknowledged, op.request)
	} else if slices.ContainsFunc(s.changes, func(c change) bool { return c.request == op.request }) {
		w.failf("a write that was applied is reported as failed")
	}
}

// operate performs a random action of an operator, or makes the mistake that the rules allow.
func (w *world) operate(s *site, other int) {
	peer := w.heard(s, other)
	switch n := w.IntN(20); {
	case n < 10:
		_ = s.Offer(peer.Self) // it is rejected in most regions
	case n < 12:
		s.Refuse(&peer)
	case n < 15 && w.takeovers:
		_ = s.Start() // it is rejected during another takeover
	case n == 15:
		s.Withdraw()
	case n == 16 && w.force:
		w.takeOver(s, "forced", s.Force)
	case n == 17:
		s.Local += w.Uint64N(3) // another record is written
	case w.resumeOnTimeout:
		s.Release = Step{}
	case w.forgetRefusals:
		s.Refused = nil
	case w.forgetVotes && s.Vote.Region != s.Self:
		s.Vote = Attempt{}
	}
}

// run performs random steps. The regions are split into two sides that change now and then.
func (w *world) run(steps int) {
	var sides uint
	for ; steps > 0 && w.err == nil; steps-- {
		if w.IntN(60) == 0 {
			sides = w.UintN(1<<len(w.sites)) * w.UintN(2)
		}
		i := w.IntN(len(w.sites))
		s, other := w.sites[i], (i+1+w.IntN(len(w.sites)-1))%len(w.sites)
		if w.force && w.lost == nil && w.IntN(600) == 0 {
			w.lost = s
			w.counts["loss"]++
		}
		switch n := w.IntN(20); {
		case s == w.lost:
		case n < 6 && sides>>i&1 == sides>>other&1:
			w.receive(s, other, false)
			continue
		case n < 11:
			w.lead(s, other)
		case n < 13 && len(w.pending) < 4:
			w.pending = append(w.pending, write{w.id(), s.last()})
		case n < 18 && len(w.pending) > 0:
			w.send(s, w.IntN(len(w.pending)))
		case n >= 18:
			w.operate(s, other)
		}
		s.publish()
		w.check()
	}
}

// settle connects the regions, and lets them exchange everything a few times. Takeovers that have no
// majority by then time out.
func (w *world) settle() {
	w.settling = true
	for round := range 4 * len(w.sites) {
		for _, s := range w.survivors() {
			for from, p := range w.sites {
				if p != s && p != w.lost {
					w.receive(s, from, true)
					w.lead(s, from)
				}
			}
			if round >= 2*len(w.sites) {
				s.Withdraw()
			}
			s.publish()
			w.check()
		}
	}
}
