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
	step    uint64 // the head of the chain that it belongs to
	upTo    uint64 // the revision of the home
	changes []change
}

func (r records) last() change { return r.changes[len(r.changes)-1] }

// site is a region. Its states and its records reach the others separately, so in no common order.
type site struct {
	State
	records
	// counter is the revision of the region, which its other records also advance.
	counter    uint64
	superseded []change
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

// rules select the operator's actions, and each of the others removes one rule of the protocol.
type rules struct {
	takeovers, force bool

	resumeOnTimeout, forgetRefusals, acceptBehind, forgetVotes, ignoreOutcomes bool
	forgetRequests, releaseLastChange, equalJumps, onlyHomesList               bool
}

type world struct {
	rules
	*rand.Rand
	sites   []*site
	pending []write
	// acknowledged has the requests that succeeded.
	acknowledged []int
	// reached has the changes that a region other than their writer has imported.
	reached []change
	// lost is the region whose disk never returns, or nil.
	lost   *site
	nextID int
	counts map[string]int
	err    error
}

func newWorld(seed uint64, r rules, counts map[string]int) *world {
	w := &world{rules: r, Rand: rand.New(rand.NewPCG(seed, 0)), nextID: 1, counts: counts}
	n := 2 + w.IntN(4)
	for i := range n {
		s := &site{State: State{Self: Region{byte(i + 1)}, Chain: Chain{{ID: 1, Home: Region{1}}}}, seenState: make([]int, n), seenCopy: make([]int, n)}
		s.Revision, s.counter, s.changes = 1, uint64(1+w.IntN(5)), []change{{revision: 1}}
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
	s.step, s.upTo = s.Chain.Head().ID, s.Revision
	s.states, s.copies = append(s.states, s.State), append(s.copies, s.records)
}

func (w *world) peers(s *site) (all []State) {
	for i, p := range w.sites {
		if p != s {
			all = append(all, p.states[s.seenState[i]])
		}
	}
	return all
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
	peer, theirs := w.sites[from].states[s.seenState[from]], w.sites[from].copies[s.seenCopy[from]]
	s.Observe(&peer)
	wasHome := s.Chain.Head().Home == s.Self
	if theirs.step == peer.Chain.Head().ID {
		if kept, ok := s.Follow(peer.Chain, theirs.upTo); ok {
			for _, c := range s.changes {
				if (c.revision <= kept) != slices.Contains(theirs.changes, c) {
					w.failf("a region misjudges which of its changes are superseded")
				}
				if c.revision > kept && (wasHome || !w.onlyHomesList) {
					s.superseded = append(s.superseded, c)
				}
			}
		}
	}
	if theirs.step == s.Chain.Head().ID && theirs.upTo >= s.Revision {
		if s.changes, s.Revision = theirs.changes, theirs.upTo; s != w.lost {
			w.reached = append(w.reached, s.last())
		}
	}
	if w.acceptBehind {
		peer.Release.Revision = s.Revision
	}
	if s.Accept(&peer) {
		if w.counts["move"]++; w.releaseLastChange {
			s.Revision = s.last().revision
		}
	}
	if peer.Vote.Candidate == peer.Self {
		_ = s.Support(peer.Vote, w.known(s)) // a region that cannot vote now may do so later
	}
	if s.TakeOver(w.known(s), len(w.sites)) == nil {
		w.tookOver(s, "takeover")
	}
}

// known returns the states on which a region bases its votes.
func (w *world) known(s *site) []State {
	all := w.peers(s)
	if w.ignoreOutcomes {
		all = slices.DeleteFunc(all, func(p State) bool { return !s.Chain.Covers(p.Chain) })
	}
	return all
}

func (w *world) tookOver(s *site, kind string) {
	if w.counts[kind]++; w.equalJumps {
		s.Revision = s.Chain.Head().Revision + minJump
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
		s.counter = max(s.counter, s.Revision) + 1
		s.Revision = s.counter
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
	peer := w.sites[other].states[s.seenState[other]]
	switch n := w.IntN(20); {
	case n < 10:
		_ = s.Offer(w.Uint64(), peer.Self) // it is rejected in most regions
	case n < 12:
		s.Refuse(&peer)
	case n < 15 && w.takeovers:
		_ = s.Support(Ballot{w.Uint64(), s.Self}, w.known(s)) // likewise
	case n == 15:
		s.Withdraw()
	case n == 16 && w.force:
		s.Force(w.Uint64(), w.peers(s))
		w.tookOver(s, "forced")
	case w.resumeOnTimeout:
		s.Release = Step{}
	case w.forgetRefusals:
		s.Refused = 0
	case w.forgetVotes && s.Vote.Candidate != s.Self:
		s.Vote = Ballot{}
	}
}

// run performs random steps. The regions are split into two sides that change now and then.
func (w *world) run(steps int) {
	if w.force && len(w.sites) > 2 && w.IntN(2) == 0 {
		w.lost = w.sites[0]
	}
	var sides uint
	for ; steps > 0 && w.err == nil; steps-- {
		if w.IntN(60) == 0 {
			sides = w.UintN(1<<len(w.sites)) * w.UintN(2)
		}
		i := w.IntN(len(w.sites))
		s, other := w.sites[i], (i+1+w.IntN(len(w.sites)-1))%len(w.sites)
		switch n := w.IntN(20); {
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

// settle connects the regions, and lets them exchange everything a few times.
func (w *world) settle() {
	for range 2 * len(w.sites) {
		for _, s := range w.sites {
			for from, p := range w.sites {
				if p != s {
					w.receive(s, from, true)
					w.lead(s, from)
				}
			}
			s.Withdraw()
			s.publish()
			w.check()
		}
	}
}
