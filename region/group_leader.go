package region

import (
	"cmp"
	"context"
	"slices"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/roster"
)

const (
	// placeEvery is how often the leader of a group considers handing over.
	placeEvery = 500 * time.Millisecond
	// reachAfter is how long another voter must reach more regions than the leader before it takes over. The members notice a
	// lost region at slightly different times.
	reachAfter = 2 * time.Second
)

// standing ranks a voter of a group as a leader. A region that does not reach the leader cannot write, so that comes first.
type standing struct {
	zones     int
	full      bool // neither the witness nor a zone that leaves
	preferred bool
}

func (s standing) compare(other standing) int {
	number := func(s standing) int {
		n := 4 * s.zones
		if s.full {
			n += 2
		}
		if s.preferred {
			n++
		}
		return n
	}
	return cmp.Compare(number(s), number(other))
}

// leaderPlacement moves the leadership of a group to the best voter. It lasts for one term.
type leaderPlacement struct {
	r *Region
	p *parts
	// better has the time since which each voter has been up to date and has outranked this node.
	better map[uint64]time.Time
	// preferred is the preferred zone, and chosen the time at which it changed during this term.
	preferred string
	chosen    time.Time
	began     time.Time
}

// placeLeader runs until ctx ends with this node's leadership.
func (r *Region) placeLeader(ctx context.Context, p *parts) {
	l := leaderPlacement{r: r, p: p, preferred: r.cfg.Group.Preferred(), began: time.Now()}
	for lifecycle.Sleep(ctx, placeEvery) {
		if err := l.step(ctx); err != nil && ctx.Err() == nil {
			r.log.Info("cannot hand over the leadership of the group; retrying", "error", err)
		}
	}
}

func (l *leaderPlacement) standingOf(m roster.Member, zones int) standing {
	group := l.r.cfg.Group.Zones()
	full := m.Zone() != group.Witness && slices.Contains(group.All, m.Zone())
	return standing{zones: zones, full: full, preferred: full && m.Zone() == l.preferred}
}

func (l *leaderPlacement) step(ctx context.Context) error {
	group, now := l.r.cfg.Group, time.Now()
	if preferred := group.Preferred(); preferred != l.preferred {
		l.preferred, l.chosen = preferred, now
	}
	own := l.standingOf(l.p.self(), l.r.zonesHeard())
	voters := slices.DeleteFunc(l.p.folder.Roster().Voters(), func(m roster.Member) bool {
		return m.Leaving || m.Name == l.r.cfg.Node || !l.r.hears(m.Name) || l.standingOf(m, len(group.Zones().All)).compare(own) <= 0
	})
	reports, since := l.r.members.reports(ctx, voters), l.better
	l.better = map[uint64]time.Time{}
	var best []roster.Member
	top := own
	for _, m := range voters {
		report := reports[m.Replica]
		theirs := l.standingOf(m, report.Zones)
		// While a region cannot write, one slow report of a voter does not restart the wait for it.
		if !report.UpToDate && theirs.zones <= own.zones || report.LowDisk || theirs.compare(own) <= 0 {
			continue
		}
		l.better[m.Replica] = cmp.Or(since[m.Replica], now)
		if report.UpToDate && now.Sub(l.better[m.Replica]) >= l.patience(own, theirs, now) && theirs.compare(top) > 0 {
			best, top = []roster.Member{m}, theirs
		}
	}
	if best == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, l.r.timeout().Extend(dutyTimeout, 3))
	defer cancel()
	return l.r.members.edit(ctx, l.p, func(*draft) error { return l.p.node.HandOverTo(ctx, best) })
}

// patience returns how long a voter must outrank this node before it leads.
func (l *leaderPlacement) patience(own, theirs standing, now time.Time) time.Duration {
	returnAfter := l.r.cfg.Group.ReturnAfter
	switch {
	case theirs.zones > own.zones:
		return reachAfter
	case !own.full && own.zones == len(l.r.cfg.Group.Zones().All) && now.Sub(l.began) > returnAfter:
		return returnAfter // the witness has been leading because the others did not reach each other
	case !own.full || now.Sub(l.chosen) < returnAfter:
		return 0
	}
	return returnAfter
}
