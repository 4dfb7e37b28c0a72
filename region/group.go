package region

import (
	"context"
	"encoding/hex"
	"net"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/node"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/wire"
)

// GroupConfig makes a Region a group, whose replicas run in the servers of several regions. Its nodes have the names of
// roster.InZone. They join without a token, because the transport proves their names, and the leader chooses the voters.
type GroupConfig struct {
	// Zones returns the current regions.
	Zones func() roster.Zones
	// Dial connects to a node. Its connections, and those of Config.Listener, must implement wire.Named.
	Dial func(ctx context.Context, node, address string) (net.Conn, error)
	// ShownAs is the name of this node in backups, with the name of its region instead of the ID.
	ShownAs string
	// Identity is given to the nodes that join.
	Identity []byte
	// RegionLevel, if set, returns the feature level of the region that hosts this node.
	RegionLevel func() uint32
	// Preferred returns the zone that leads while it is healthy, or "".
	Preferred func() string
	// ReplaceAfter is how long a voter may be silent before a standby takes its place. ReturnAfter is how long the preferred
	// zone must be healthy before it leads again.
	ReplaceAfter, ReturnAfter time.Duration
	// StepsOut is asked when the disk is low and the group does not need this node. If it returns true, the node stops instead
	// of raising the alarm, which would reject writes in all regions. enough is the free space that ends the shortage.
	StepsOut func(enough uint64) bool
}

// holdsGroupLevel reports whether the level of a group has to wait: for a zone that has yet to join, with whichever release it
// runs, or for this node's region, whose servers can be rolled back until its own level has risen.
func (r *Region) holdsGroupLevel() bool {
	g, p := r.cfg.Group, r.parts.Load()
	if g == nil || g.RegionLevel == nil || p == nil {
		return false
	}
	isAbsent := func(zone string) bool {
		return !slices.ContainsFunc(p.folder.Roster().Members, func(m roster.Member) bool { return m.Zone() == zone })
	}
	return g.RegionLevel() < r.level || slices.ContainsFunc(g.Zones().All, isAbsent)
}

func (c *GroupConfig) dial() func(context.Context, string, string) (net.Conn, error) {
	if c == nil {
		return nil
	}
	return c.Dial
}

// JoinGroup makes the empty data directory of cfg that of a new member of a group. It asks the node at an address once, and
// passes the group's identity to save first. It can be repeated after any interruption.
func JoinGroup(ctx context.Context, cfg Config, member, address string, save func(identity []byte) error) error {
	w, err := wire.New(wire.Config{
		Region: cfg.Region, Node: cfg.Node, Members: cfg.Members, Dial: cfg.Group.Dial, ElectionTimeout: cfg.ElectionTimeout,
	})
	if err != nil {
		return err
	}
	w.SetRegion(cfg.ID, nil)
	identity, err := w.CallAsGuest(ctx, member, address, noderpc.GroupIdentity, nil)
	if err != nil {
		return err
	}
	if err := save(identity); err != nil {
		return err
	}
	place := &roster.Token{Offer: roster.Offer{Node: cfg.Node}, Region: cfg.Region, RegionID: hex.EncodeToString(cfg.ID[:])}
	_, err = node.Join(cfg.DataDir, place, func(claim string) (*roster.Roster, error) {
		req := joinRequest{Node: cfg.Node, Address: cfg.Members[cfg.Node], Claim: claim, Level: record.FeatureLevel}
		answer, err := w.CallAsGuest(ctx, member, address, noderpc.Join, encode(req))
		if err != nil {
			return nil, err
		}
		list := &roster.Roster{}
		return list, decode(answer, list)
	})
	return err
}

// serveGroupJoin hands the request of a server to the leader.
func (m *Members) serveGroupJoin(ctx context.Context, g wire.Guest) ([]byte, error) {
	var req joinRequest
	if err := decode(g.Payload, &req); err != nil {
		return nil, err
	}
	if _, _, err := net.SplitHostPort(req.Address); err != nil || len(req.Address) > 260 || req.Node != g.Node || req.Claim == "" {
		return nil, fault.New(fault.Invalid, "the request of %s to join the group is malformed", g.Node)
	}
	answer, err := m.request(ctx, change{Join: &req})
	return encode(answer.Roster), err
}

// admitToGroup adds a server to the roster, unless an earlier attempt has.
func (m *Members) admitToGroup(ctx context.Context, p *parts, d *draft, req *joinRequest) error {
	if req.admitted(d.Roster) {
		return nil
	}
	if level := m.r.Status().FeatureLevel; req.Level < level {
		return fault.New(fault.Unsupported, "the group is at feature level %d, but this server supports only %d", level, req.Level).
			WithHint("install the version that the other servers run")
	}
	if old := d.Named(req.Node); old != nil && old.Role == roster.Voter {
		if err := d.CheckSuccessor(req.Node, m.reports(ctx, d.Voters())); err != nil {
			return err
		}
	}
	if err := d.Enter(req.Node, req.Address, roster.Hash(req.Claim), m.r.cfg.Group.Zones()); err != nil {
		return err
	}
	m.admittedAt.Store(req.Node, time.Now())
	return m.commit(ctx, p, d, "node "+req.Node, req.Node+" joins")
}

// nextStep adds the choice of a group's voters to the steps of the roster.
func (m *Members) nextStep(d *draft, reports roster.Reports) roster.Step {
	step, group := d.Step(d.group, reports), m.r.cfg.Group
	if step.Action != "" || group == nil {
		return step
	}
	return d.Spread(group.Zones(), reports, int64(group.ReplaceAfter))
}

// maySpread reports whether Spread would change a group if all members that are heard were up to date. It sends no message.
func (m *Members) maySpread(list *roster.Roster, began time.Time) bool {
	reports := roster.Reports{}
	for _, member := range list.Current() {
		heard := m.r.hears(member.Name)
		reports[member.Replica] = roster.Report{Answers: heard, UpToDate: heard, SilentNanos: int64(m.silence(member.Name, began))}
	}
	return list.Clone().Spread(m.r.cfg.Group.Zones(), reports, int64(m.r.cfg.Group.ReplaceAfter)).Action != ""
}

// SurvivesLoss reports whether the voters of a group that this node hears would be a majority without any one region.
func (r *Region) SurvivesLoss() bool {
	p := r.parts.Load()
	return p != nil && p.folder.Roster().SurvivesLoss(func(m roster.Member) bool { return r.hears(m.Name) })
}

// Dispensable reports whether the other voters that this node hears are a majority.
func (r *Region) Dispensable() bool {
	voters, others := 0, 0
	for _, n := range r.Nodes() {
		if n.Role != roster.Voter && n.Role != roster.Leaving {
			continue
		}
		voters++
		if n.Role == roster.Voter && n.Alive && !n.Self {
			others++
		}
	}
	return others > voters/2
}

// OthersFollow reports whether the other voters that follow the leader's log are a majority. It is stricter than Dispensable: a
// voter with entries that the leader has lost is heard too, but is about to stop.
func (r *Region) OthersFollow(ctx context.Context) bool {
	p := r.parts.Load()
	if p == nil || !r.Dispensable() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, r.timeout().Extend(2*reportWithin, 2))
	defer cancel()
	voters := p.folder.Roster().Voters()
	reports := r.members.reports(ctx, voters)
	if p.node.Linearize(ctx) != nil {
		return false
	}
	own, err := p.store.Summary()
	if err != nil {
		return false
	}
	others := 0
	for _, v := range voters {
		report := reports[v.Replica]
		if v.Replica != p.folder.Replica() && !v.Leaving && report.UpToDate && report.Applied <= own.AppliedIndex {
			others++
		}
	}
	return others > len(voters)/2
}

// zonesHeard counts the zones of a group in which this node hears a member.
func (r *Region) zonesHeard() int {
	var zones []string
	all := r.cfg.Group.Zones().All
	for _, name := range r.wire.Alive() {
		if _, zone := roster.SplitZone(name); slices.Contains(all, zone) && !slices.Contains(zones, zone) {
			zones = append(zones, zone)
		}
	}
	return len(zones)
}
