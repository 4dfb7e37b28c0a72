package operator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// LongWait outlasts the timeouts of links (10 s), of redialing (30 s) and of a healing attempt (30 s).
	LongWait = 40 * time.Second
	// settleTime is enough for a change to reach every connected region, also through a relay.
	settleTime = 8 * time.Second
	// randomActions is the least number of actions that follow the opening of a plan.
	randomActions = 20
)

// Plan is a sequence of actions. Every subsequence is a valid plan too, because Run skips an action
// whose preconditions are not met.
type Plan struct {
	Regions []string
	Actions []Action
	// Traffic is set if the driver must run Service and its clients.
	Traffic bool
	// Data is set if the plan is for RunData instead of Run.
	Data bool
}

type generator struct {
	Plan
	random   *rand.Rand
	secrets  bool
	backups  map[string][]string
	removals []Action
	waited   bool
}

// Generate returns the plan of a seed, with three regions if it is odd and four if it is even. From
// FirstOutageSeed, it has three, or two for every fifth seed. It withdraws Secret only if secrets is set.
// From FirstDataSeed, it returns a plan of data.
func Generate(seed uint64, secrets bool) Plan {
	if seed >= FirstDataSeed {
		return generateData(seed)
	}
	g := &generator{random: rand.New(rand.NewPCG(seed, 0)), secrets: secrets, backups: map[string][]string{}}
	g.Regions = []string{"eu", "us", "ap", "sa"}[:4-seed%2]
	if g.Traffic = seed >= FirstOutageSeed; g.Traffic {
		g.Regions = g.Regions[:2+min(seed%5, 1)]
	}
	// The opening gives every region something to lose, and a backup that lacks some of it.
	g.add(Action{Verb: Write, Region: "eu", Name: "app/a"})
	g.add(Action{Verb: Write, Region: "us", Name: "us/a", Pause: time.Second})
	for _, region := range g.Regions {
		g.backup(region)
	}
	g.add(Action{Verb: Write, Region: "eu", Name: "app/b"})
	g.add(Action{Verb: Deny, Region: "eu", Name: g.unique("db"), Pause: time.Second})
	if g.Traffic {
		return g.withOutages(seed)
	}
	for end := len(g.Actions) + randomActions; len(g.Actions) < end; {
		g.next()
		if last := &g.Actions[len(g.Actions)-1]; last.Pause == 0 {
			last.Pause = pick(g, 0, 100*time.Millisecond, time.Second, time.Second, 3*time.Second)
		}
	}
	if seed >= FirstMoveSeed {
		return g.withMoves(seed)
	}
	return g.Plan
}

// FirstMoveSeed is the first seed whose plan has moves, takeovers, retirements and joins.
const FirstMoveSeed = 1001

// withMoves returns a plan with changes of homes and members between its actions, with takeovers in
// place of most adoptions, and with joins before half of the invitations.
func (p Plan) withMoves(seed uint64) Plan {
	g := &generator{random: rand.New(rand.NewPCG(seed, 1)), Plan: Plan{Regions: p.Regions}}
	for _, a := range p.Actions {
		if a.Verb == Invite && g.oneIn(2) {
			g.add(Action{Verb: Join, Region: a.Region, Peer: a.Peer})
		}
		if a.Verb == Adopt && !g.oneIn(4) {
			g.takeOver(a, g.region(a.Region))
		} else {
			g.add(a)
		}
		// The opening ends with Deny, when all regions are still healthy enough for these to succeed.
		if a.Verb == Deny || g.oneIn(20) {
			g.changeMembers()
		}
		if g.oneIn(4) {
			g.add(Action{Verb: MoveHome, Region: g.region(""), Peer: pick(g, p.Regions...), Name: pick(g, Placements()...).Prefix, Pause: pick(g, 0, time.Second)})
		}
	}
	return g.Plan
}

// takeOver replaces an adoption. The lost region keeps writing before and after the takeover.
func (g *generator) takeOver(a Action, lost string) {
	a.Verb, a.Peer = TakeOver, lost
	g.add(Action{Verb: Partition, Region: lost, Pause: time.Second})
	g.add(Action{Verb: pick(g, Write, Delete), Region: lost, Name: pick(g, "app/a", "us/a")})
	g.add(a)
	g.add(Action{Verb: pick(g, Write, Delete), Region: lost, Name: pick(g, "app/b", "us/a")})
}

// changeMembers has a region opt in, retire and perhaps return, or be lost and return.
func (g *generator) changeMembers() {
	region := g.region("")
	switch pick(g, Join, Retire, Retire, TakeOver) {
	case TakeOver:
		g.takeOver(Action{Region: g.region(region)}, region)
		g.add(Action{Verb: Reconnect, Pause: settleTime})
		return
	case Retire:
		if g.add(Action{Verb: Retire, Region: region, Peer: g.region(region), Pause: pick(g, 0, settleTime)}); g.oneIn(3) {
			return
		}
	default:
	}
	for _, member := range g.Regions {
		if member != region {
			g.add(Action{Verb: Join, Region: member, Peer: region, Pause: pick(g, 0, time.Second)})
		}
	}
}

func pick[T any](g *generator, from ...T) T { return from[g.random.IntN(len(from))] }

func (g *generator) oneIn(n int) bool { return g.random.IntN(n) == 0 }

func (g *generator) unique(prefix string) string { return fmt.Sprint(prefix, len(g.Actions)+1) }

func (g *generator) add(a Action) {
	a.ID = len(g.Actions) + 1
	g.Actions = append(g.Actions, a)
}

func (g *generator) backup(region string) {
	name := g.unique("")
	g.backups[region] = append(g.backups[region], name)
	g.add(Action{Verb: Backup, Region: region, Name: name})
}

// region picks a region other than the given one, and prefers the first homes.
func (g *generator) region(except string) string {
	all := append([]string{"eu", "eu", "us"}, g.Regions...)
	return pick(g, slices.DeleteFunc(all, func(r string) bool { return r == except })...)
}

// wait adds a wait. Only the first one is long, because idle regions take most of a run's time.
func (g *generator) wait() {
	a := Action{Verb: Wait, Pause: settleTime}
	if !g.waited {
		a.Pause, g.waited = LongWait, true
	}
	g.add(a)
}

// next adds an action, or a few that often occur together.
func (g *generator) next() {
	a := Action{Region: g.region(""), Verb: pick(g,
		Write, Write, Write, Write, Write, Write, Delete, Delete, Deny, Register, Withdraw, Backup, Backup, Restore, Restore, Restore,
		Rebuild, Move, Partition, Partition, Reconnect, Reconnect, Reconnect, Adopt, Adopt, Remove, Remove, Invite, Invite, Rename, Unfence, Wait)}
	switch a.Verb {
	case Write, Delete:
		a.Name = pick(g, "app/a", "app/a", "app/b", "app/c", "us/a", "us/b")
	case Deny:
		a.Name = g.unique("db")
	case Register:
		a.Name = g.unique("api")
	case Rename:
		a.Name = g.unique(a.Region)
	case Withdraw:
		if a.Region = g.Regions[0]; !g.secrets {
			return
		}
	case Backup:
		g.backup(a.Region)
		return
	case Restore, Rebuild:
		g.disaster(a)
		return
	case Partition:
		a.Peer = pick(g, "", g.region(a.Region))
	case Adopt:
		p := pick(g, Placements()...)
		a.Region = pick(g, g.region(p.Home), g.region(p.Home), a.Region)
		a.Name, a.Peer, a.Force = p.Prefix, a.Region, g.oneIn(2)
		if !a.Force {
			g.add(Action{Verb: Partition, Region: p.Home, Pause: time.Second})
		}
	case Remove:
		a.Peer, a.Pause = g.region(a.Region), pick(g, 0, settleTime)
		g.removals = append(g.removals, a)
	case Invite:
		if a.Peer = g.region(a.Region); len(g.removals) > 0 {
			a.Region, a.Peer, g.removals = g.removals[0].Region, g.removals[0].Peer, g.removals[1:]
		}
	case Wait:
		g.wait()
		return
	default:
	}
	g.add(a)
}

// disaster adds a restore or a rebuild. Some restores happen behind a firewall that is still closed.
func (g *generator) disaster(a Action) {
	a.NewAddresses = g.oneIn(4)
	if a.Verb == Rebuild {
		g.add(a)
		g.add(Action{Verb: Invite, Region: g.region(a.Region), Peer: a.Region, Pause: pick(g, 0, settleTime)})
		return
	}
	a.Name = pick(g, g.backups[a.Region]...)
	if !g.oneIn(3) {
		a.Pause = pick(g, 0, settleTime)
		g.add(a)
		return
	}
	g.add(Action{Verb: Partition, Region: a.Region, Peer: pick(g, "", "", g.region(a.Region))})
	g.add(a)
	g.wait()
	g.add(Action{Verb: pick(g, Register, Unfence, Reconnect), Region: a.Region, Name: g.unique("api")})
}

// Only returns the plan with just the actions that have one of the IDs.
func (p Plan) Only(ids []int) Plan {
	p.Actions = slices.DeleteFunc(slices.Clone(p.Actions), func(a Action) bool { return !slices.Contains(ids, a.ID) })
	return p
}

// Shrink removes actions from a failing plan as long as it violates the same rule. It returns the
// shortest plan that it has found, and its failure.
func Shrink(p Plan, f *Failure, run func(Plan) *Failure) (Plan, *Failure) {
	p.Actions = p.Actions[:f.Steps]
	for size := max(len(p.Actions)/4, 1); size > 0; size /= 2 {
		for end := len(p.Actions); end > 0; end = min(end-size, len(p.Actions)) {
			shorter := p
			shorter.Actions = slices.Delete(slices.Clone(p.Actions), max(end-size, 0), end)
			if again := run(shorter); again != nil && again.Rule == f.Rule {
				p.Actions, f = shorter.Actions[:again.Steps], again
			}
		}
	}
	return p, f
}
