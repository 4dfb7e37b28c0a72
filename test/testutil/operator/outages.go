package operator

import "time"

// FirstOutageSeed is the first seed whose plan has traffic, and regions that fail halfway.
const FirstOutageSeed = 2001

// judgeTime is long enough to see requests that fail after the RecoveryTime.
const judgeTime = RecoveryTime + 3*time.Second

// withOutages adds two outages to the opening. Any seven consecutive seeds have every fault.
func (g *generator) withOutages(seed uint64) Plan {
	if !g.oneIn(4) { // the others stay peers that were set up by hand
		for _, region := range g.Regions[1:] {
			g.add(Action{Verb: Join, Region: g.Regions[0], Peer: region, Pause: time.Second})
		}
	}
	faults := []Verb{LoseMajority, Stop, StallDisk, FillDisk, CutOneWay, Rebuild, Restore}
	g.outage(faults[seed%uint64(len(faults))])
	g.outage(pick(g, faults...))
	return g.Plan
}

// outage sends all traffic to one region, and then has that region fail and return. Its instance may fail meanwhile,
// and another region may take it over.
func (g *generator) outage(fault Verb) {
	victim := g.region("")
	survivor, instanceFails := g.region(victim), !g.oneIn(3)
	g.add(Action{Verb: MendInstance, Region: victim})
	for _, region := range g.Regions {
		if region != victim {
			g.add(Action{Verb: FailInstance, Region: region})
		}
	}
	deny := Action{Verb: Deny, Region: survivor, Name: g.unique("db"), Pause: settleTime}
	if !instanceFails {
		deny.Pause = RecoveryTime // after which no request may fail at all
	}
	g.add(deny)
	repairs := g.fault(Action{Verb: fault, Region: victim}, survivor)
	if instanceFails {
		g.add(Action{Verb: MendInstance, Region: g.region(victim)})
		g.add(Action{Verb: FailInstance, Region: victim})
	}
	g.add(Action{Verb: Wait, Pause: judgeTime})
	if g.oneIn(2) {
		g.add(Action{Verb: TakeOver, Region: survivor, Peer: victim, Force: len(g.Regions) == 2 || g.oneIn(2), Pause: 3 * time.Second})
		g.add(Action{Verb: Write, Region: survivor, Name: pick(g, "app/a", "us/a")})
		g.add(Action{Verb: Deny, Region: survivor, Name: g.unique("db"), Pause: judgeTime})
	}
	for _, a := range repairs {
		g.add(a)
	}
	g.add(Action{Verb: Wait, Pause: judgeTime})
}

// fault adds a variant of a fault, and returns the actions that end it.
func (g *generator) fault(a Action, survivor string) (repairs []Action) {
	repairs = []Action{{Verb: Recover, Region: a.Region}}
	switch a.Verb {
	case Stop, StallDisk:
		a.OnlyLeader = g.oneIn(4)
	case FillDisk:
		a.Force = g.oneIn(2)
	case CutOneWay:
		a.Peer, repairs = pick(g, "", survivor), []Action{{Verb: Reconnect}}
		if a.Peer != "" && g.oneIn(2) {
			a.Region, a.Peer = a.Peer, a.Region
		}
	case Rebuild, Restore:
		if g.oneIn(2) {
			g.add(Action{Verb: Partition, Region: a.Region})
		}
		repairs = []Action{{Verb: Reconnect}}
		if a.Verb == Restore {
			a.Name = g.backups[a.Region][0]
		} else {
			repairs = append(repairs, Action{Verb: Invite, Region: survivor, Peer: a.Region})
		}
	default:
	}
	g.add(a)
	return repairs
}
