package group

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/region/roster"
	"supercluster/registry"
)

// This file has the part of the command that changes the members of a group that is in use.

const hintShared = "omit --regions and --witness to use that group; to change its members, name a namespace that survives already"

// enableOrReplace changes the members if the namespace survives already, and the request names others.
func (c *command) enableOrReplace(ctx context.Context) error {
	doc := c.chosen()
	if doc == nil || doc.GetId() != idText(c.home.Region) {
		return c.enable(ctx)
	}
	members, witness, err := c.replacement(doc.GetGroup())
	if err != nil {
		return err
	}
	if sameMembers(doc.GetGroup(), members, witness) {
		return c.enable(ctx)
	}
	before, after := c.asDocument(doc.GetGroup().GetMembers(), doc.GetGroup().GetWitness()), c.asDocument(members, witness)
	if err := registry.CheckMemberChange(c.req, before, after); err != nil {
		return err
	}
	r, err := c.withLeader()
	if err != nil {
		return fault.New(fault.Unavailable, "only a majority of the group can change its members: %v", err)
	}
	all, err := r.fresh(ctx)
	if err != nil {
		return err
	}
	if s := all.namespaces[c.ns]; s.State != stateSurviving {
		return fault.New(fault.Conflict, "namespace %q is moving to or from the group, so it cannot change the members", c.ns.Namespace).
			WithHint("`supercluster federation status` shows what the change is waiting for")
	}
	return c.replace(ctx, r, members, witness)
}

// asDocument returns members by their names, as a namespace shows them.
func (c *command) asDocument(members []string, witness string) *pb.Namespace {
	n := &pb.Namespace{}
	for _, id := range members {
		if id == witness {
			n.Witness = c.name(id)
		} else {
			n.Regions = append(n.Regions, c.name(id))
		}
	}
	return n
}

// replacement is wanted for a group in use. If only the witness is named, the former one leaves, and gets no further rights.
func (c *command) replacement(g *pb.Group) (members []string, witness string, err error) {
	members, witness, err = c.wanted()
	if len(c.req.GetRegions()) == 0 && witness != g.GetWitness() {
		members = slices.DeleteFunc(members, func(id string) bool { return id == g.GetWitness() })
	}
	return members, witness, err
}

// replace stores the new members, and then the preferred region.
func (c *command) replace(ctx context.Context, r *replica, members []string, witness string) error {
	before := r.members()
	added := without(members, before.GetMembers())
	after := &pb.Group{
		Members: members, Witness: witness, Created: before.GetCreated(), Leaving: without(peering.HostsOf(before), members),
		Joining: without(slices.Concat(before.GetJoining(), added), without(before.GetJoining(), members)),
	}
	c.target = cmp.Or(c.target, c.defaultHome(members, witness))
	if err := cmp.Or(c.checkSize(members), c.checkLeader(members, witness)); err != nil {
		return err
	}
	if r.fenced() {
		return fault.New(fault.Conflict, "the restored group is fenced, so its members cannot change").
			WithHint("see `supercluster region unfence --group --dry-run`")
	}
	for _, id := range without(added, before.GetLeaving()) {
		if err := c.checkJoining(ctx, r, id, members); err != nil {
			return err
		}
	}
	if err := c.checkKeys(ctx, r, before, after); err != nil {
		return err
	}
	c.describe(after)
	if c.req.GetDryRun() {
		c.resp.Progress.Warnings = c.consequences(r, before, after)
		return c.count()
	}
	if err := r.storeMembers(ctx, before, after, c.principal); err != nil {
		return err
	}
	if _, err := r.fresh(ctx); err != nil {
		return waiting("the group has no leader: %v", err)
	}
	return c.prefer(ctx)
}

// without returns the IDs that are not among others.
func without(ids, others []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(others, id) })
}

// checkJoining fails unless a region can become a member. It asks no other region, because any of them may be lost.
func (c *command) checkJoining(ctx context.Context, r *replica, id string, members []string) error {
	name := c.name(id)
	answer, err := c.reportOf(ctx, id)
	if err := cmp.Or(err, c.checkHost(answer, name), c.checkTenants(r, id)); err != nil {
		return err
	}
	for _, member := range members {
		p := c.cfg.Federation.Homes().Find(idOf(member))
		silence, heard := c.cfg.Federation.Silence(idOf(member))
		if p != nil && member != id && heard && silence < askWithin && !slices.ContainsFunc(p.Doc.GetSetup().GetPeers(), isPeer(id)) {
			return waiting("region %s is not a peer of region %s", name, c.name(member))
		}
	}
	return nil
}

func (c *command) reportOf(ctx context.Context, id string) (answer report, err error) {
	q := question{Tenant: c.ns.Tenant, Namespace: c.ns.Namespace, Federated: true}
	if id == c.self {
		answer, err = c.answer(ctx, idOf(id), c.space.Tenant, q)
	} else {
		answer, err = ask(ctx, c.cfg.Federation, idOf(id), c.space.Tenant, q)
	}
	return answer, answer.explain(err, c.name(id))
}

// checkKeys fails if the root key of the group would be lost with the regions that leave, or could not be stored twice.
func (c *command) checkKeys(ctx context.Context, r *replica, before, after *pb.Group) error {
	all, err := r.readRoots()
	if err != nil || all.Current == "" {
		return err
	}
	keyed, passedOn := 0, false
	for _, id := range after.GetMembers() {
		_, stored := all.Stored[id][all.Current]
		switch {
		case !registry.HoldsKeys(after, id):
		case stored:
			keyed++
			passedOn = passedOn || registry.HoldsKeys(before, id) && slices.ContainsFunc(r.store.Alive(), inZone(id))
		default:
			if answer, _ := c.reportOf(ctx, id); answer.HasKey { // one that is away does not count
				keyed++
			}
		}
	}
	switch {
	case !passedOn:
		return fault.New(fault.Conflict, "no region that stays and responds has the key for the group's secrets").
			WithHint("keep one of the current regions apart from the witness, and replace it in a second step")
	case keyed < 2:
		return fault.New(fault.Conflict, "only one of the regions could store the key for the group's secrets").WithHint("%s", errNoRoot.Hint)
	}
	return nil
}

func inZone(id string) func(node string) bool {
	return func(node string) bool { return roster.Member{Name: node}.Zone() == id }
}

// replacesKey reports whether a former member knows the root key that is in use.
func (r *replica) replacesKey() bool {
	all, err := r.readRoots()
	left := func(zone string) bool { return !registry.HoldsKeys(r.members(), zone) }
	return err == nil && all.Current != "" && (all.Current != all.newest() || slices.ContainsFunc(all.Known, left))
}

func isPeer(id string) func(*pb.PeerSetup) bool {
	return func(p *pb.PeerSetup) bool { return p.GetId() == id && !p.GetRemoved() }
}

// checkTenants fails unless a region shares every tenant whose data the group has.
func (c *command) checkTenants(r *replica, id string) error {
	for _, share := range r.federation.Homes().SharedTenants() {
		tenant, _ := r.views.View().Tenant(share.GetName())
		shares := func(region string) bool { return r.federation.SharedWith(idOf(region), tenant.GetId()) }
		if shares(id) || !slices.ContainsFunc(r.members().GetMembers(), shares) {
			continue
		}
		if own, _ := c.cfg.Views.View().Tenant(share.GetName()); c.cfg.Federation.SharedWith(idOf(id), own.GetId()) {
			return waiting("the group has not been introduced to region %s", c.name(id))
		}
		return fault.New(fault.Conflict, "region %s does not share tenant %q, whose data the group stores too", c.name(id), share.GetName()).
			WithHint("run `supercluster federation invite --share %s` here and `supercluster federation join` there", share.GetName())
	}
	return nil
}

// consequences describes a change before it is made.
func (c *command) consequences(r *replica, before, after *pb.Group) (all []string) {
	var namespaces []string
	for ns, s := range r.current().namespaces {
		if s.State != stateOff {
			namespaces = append(namespaces, ns.Tenant+"/"+ns.Namespace)
		}
	}
	slices.Sort(namespaces)
	all = append(all, "the members change for all namespaces of the group: "+strings.Join(namespaces, ", "))
	for _, id := range after.GetJoining() {
		all = append(all, "region "+c.name(id)+" joins, and receives all data of the group")
	}
	for _, id := range after.GetLeaving() {
		all = append(all, "region "+c.name(id)+" leaves, and then rejects requests for the data that only members serve")
	}
	if former := before.GetWitness(); former != after.GetWitness() && slices.Contains(after.GetMembers(), former) {
		all = append(all, "region "+c.name(former)+" is no longer the witness, but a full member")
	}
	return all
}

// awaitAll is await, but first waits for the members that the request asks for.
func (c *command) awaitAll(ctx context.Context) error {
	r, err := c.serving()
	if err != nil || c.req.GetSurvive() != pb.Survive_SURVIVE_REGION {
		return c.await(ctx)
	}
	if _, err := r.fresh(ctx); err != nil {
		return waiting("the group has no leader: %v", err)
	}
	g := r.members()
	members, witness, err := c.replacement(g)
	switch {
	case err != nil:
		return err
	case !sameMembers(g, members, witness):
		return fault.New(fault.Conflict, "another command has changed the members of the group to %s", c.names(g.GetMembers()))
	case changing(g) || r.pending(g) != "":
		return waiting("%s", r.progress(ctx, g))
	case c.groupDocument(idOf(r.doc.GetId())).GetGroup().GetVersion() < g.GetVersion() && !r.fenced():
		return waiting("region %s is importing the members of the group", c.name(c.self))
	}
	status := c.Status()
	if weak := weakest(status); weak != "" && !status.GetSurvivesLoss() {
		c.resp.Progress.Warnings = []string{"voters in region " + weak + " are missing, so the loss of another region could stop the group"}
	} else if !status.GetSurvivesLoss() {
		return waiting("the group is choosing its voters")
	} else if r.replacesKey() {
		return waiting("the group is replacing the key for its secrets")
	}
	return c.await(ctx)
}

// progress is pending with the state of each replica that joins or leaves.
func (r *replica) progress(ctx context.Context, g *pb.Group) string {
	parts, states := []string{cmp.Or(r.pending(g), "the group is ending the change")}, r.store.Members().Progress(ctx)
	for _, node := range slices.Sorted(maps.Keys(states)) {
		parts = append(parts, node+": "+states[node])
	}
	return strings.Join(parts, "; ")
}
