package group

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/region/state"
	"supercluster/registry"
)

const (
	// minRegions is the smallest number of regions whose majority outlives one of them. maxRegions is the limit of pb.Group.
	minRegions, maxRegions = 3, 8
	// reportAfter is how long one call waits before it reports its progress.
	reportAfter = time.Second
	// leaderWithin is how long a change waits for the preferred region to lead.
	leaderWithin = 20 * time.Second
)

// command is one call of SetSurvival.
type command struct {
	*Host
	req       *pb.SetSurvivalRequest
	resp      *pb.SetSurvivalResponse
	principal string
	ns        registry.NamespaceKey
	space     adoption.Space
	// home is the current home of the namespace. target is the ID of the preferred region or the new home.
	home   peering.Home
	target string
	// source is the ID of the region whose data is copied to the group, and others has those whose data is then added.
	source string
	others []string
	// federated can be false in a dry run, so that the checks precede a step that cannot be undone.
	federated bool
}

func waiting(format string, args ...any) error { return fault.New(fault.Busy, format, args...) }

// Set begins a change of the setting or waits for it. Only the leader of a member region can call it.
func (h *Host) Set(ctx context.Context, req *pb.SetSurvivalRequest, principal string) (*pb.SetSurvivalResponse, error) {
	id := req.GetId()
	for began := time.Now(); ; {
		c := command{Host: h, req: req, principal: principal, ns: registry.NamespaceOf(req.GetTenant(), req.GetNamespace())}
		c.resp = &pb.SetSurvivalResponse{Id: id, Progress: &pb.MoveProgress{}}
		err := h.withNames(c.step(ctx))
		id, c.resp.Progress.Done = c.resp.GetId(), err == nil
		if kind := fault.KindOf(err); err != nil && ctx.Err() == nil && (kind == fault.Deadline || kind == fault.OutcomeUnknown) {
			err = waiting("a step is slow: %v", err) // every step can be repeated
		}
		f, ok := fault.As(err)
		if !ok || f.Kind != fault.Busy {
			return c.resp, err
		}
		if time.Since(began) > reportAfter || !lifecycle.Sleep(ctx, dutyEvery) {
			c.resp.Progress.Waiting = f.Message
			return c.resp, nil
		}
	}
}

func (c *command) step(ctx context.Context) error {
	peers := c.cfg.Federation.Homes()
	c.space.Tenant, c.space.Namespace, _ = c.cfg.Views.View().NamespaceIDs(c.ns.Tenant, c.ns.Namespace)
	var err error
	if c.home, err = peers.FreshHome(c.space.Tenant, c.space.Namespace, ""); err != nil {
		return err
	}
	if c.federated = c.home.Epoch > 0; !c.federated && (!c.req.GetDryRun() || c.req.GetSurvive() == pb.Survive_SURVIVE_NODE) {
		return fault.New(fault.Conflict, "namespace %q is not federated", c.ns.Namespace).
			WithHint("run `supercluster namespace federate %s --home REGION` first", c.ns.Namespace)
	}
	if c.req.GetHome() != "" {
		id, err := c.member("home", c.req.GetHome())
		if err != nil {
			return err
		}
		c.target = id
	}
	switch {
	case c.resp.GetId() != 0:
		return c.awaitAll(ctx)
	case c.req.GetSurvive() == pb.Survive_SURVIVE_UNSPECIFIED:
		return c.prefer(ctx)
	case c.req.GetSurvive() == pb.Survive_SURVIVE_REGION:
		return c.enableOrReplace(ctx)
	case len(c.req.GetRegions()) > 0 || c.req.GetWitness() != "":
		return fault.Field("regions", "and witness apply only to survive: region")
	}
	return c.disable(ctx)
}

func (c *command) enable(ctx context.Context) error {
	members, witness, err := c.wanted()
	if err != nil {
		return err
	}
	c.target = cmp.Or(c.target, c.defaultHome(members, witness))
	if err := c.checkMembers(members, witness); err != nil {
		return err
	}
	c.describe(&pb.Group{Members: members, Witness: witness})
	if r, err := c.serving(); err == nil && sameMembers(r.members(), members, witness) && r.current().namespaces[c.ns].State != stateOff {
		return c.begin(ctx, r, stateEnabling)
	}
	if err := cmp.Or(c.checkHomes(), c.checkRegions(ctx, members, witness), c.count()); err != nil || c.req.GetDryRun() {
		return err
	}
	if err := c.found(members, witness); err != nil {
		return err
	}
	r, err := c.serving()
	if err != nil || !sameMembers(r.members(), members, witness) {
		return waiting("the replica of the group is starting: %v", cmp.Or(err, error(errChanged)))
	}
	if err := c.share(ctx, r); err != nil {
		return cmp.Or(r.checkRoom(c.ns.Tenant), err)
	}
	if !r.store.SurvivesLoss() {
		return waiting("the servers of %s are joining the group", c.names(members))
	}
	return c.begin(ctx, r, stateEnabling)
}

// defaultHome returns the region that leads if the request names none.
func (c *command) defaultHome(members []string, witness string) string {
	candidates := []string{idText(c.home.Region), c.self}
	if r := c.replica.Load(); r != nil {
		candidates = slices.Insert(candidates, 0, r.current().preferred)
	}
	for _, id := range append(candidates, members...) {
		if id != witness && slices.Contains(members, id) {
			return id
		}
	}
	return ""
}

func (c *command) describe(g *pb.Group) {
	c.resp.Regions, c.resp.Home = strings.Split(c.names(g.GetMembers()), ", "), c.name(c.target)
	if g.GetWitness() != "" {
		c.resp.Witness = c.name(g.GetWitness())
	}
}

// checkHomes fails unless all names of the namespace have one home, apart from those that an earlier attempt has moved.
func (c *command) checkHomes() error {
	for _, home := range c.cfg.Federation.Homes().Homes(c.space.Tenant, c.space.Namespace, "") {
		switch {
		case idText(home.Region) == c.chosen().GetId():
		case c.groupDocument(home.Region) != nil:
			return fault.New(fault.Conflict, "namespace %q is stored in %s, a group of other regions", c.ns.Namespace, home.Name).
				WithHint("to change its members, run the command in one that stays")
		case home.Region != c.home.Region && idText(c.home.Region) != c.chosen().GetId():
			return fault.New(fault.Conflict, "some prefixes of namespace %q have their home in region %s, and others in %s",
				c.ns.Namespace, home.Name, c.home.Name).WithHint("give them one home with `supercluster namespace move`")
		}
	}
	return nil
}

// checkRegions asks all regions of the tenant whether they can hold the namespace, and the members whether they host the group.
func (c *command) checkRegions(ctx context.Context, members []string, witness string) error {
	answers := map[string]report{}
	q := question{Tenant: c.ns.Tenant, Namespace: c.ns.Namespace, Federated: c.federated}
	for _, id := range append(membersOf(c.cfg.Federation, c.space.Tenant), idOf(c.self)) {
		var answer report
		var err error
		if idText(id) == c.self {
			answer, err = c.answer(ctx, id, c.space.Tenant, q)
		} else {
			answer, err = ask(ctx, c.cfg.Federation, id, c.space.Tenant, q)
		}
		name := c.name(idText(id))
		answers[idText(id)] = answer
		if err = answer.explain(err, name); err == nil && slices.Contains(members, idText(id)) {
			err = c.checkHost(answer, name)
		}
		if err != nil {
			return err
		}
	}
	return c.chooseSource(answers, &pb.Group{Members: members, Witness: witness})
}

// count adds the placed records of the namespace to the response.
func (c *command) count() error {
	moved := &pb.MovedPlacement{Tenant: c.ns.Tenant, Namespace: c.ns.Namespace, From: c.home.Name, To: cmp.Or(c.chosen().GetName(), "group")}
	if c.req.GetSurvive() == pb.Survive_SURVIVE_NODE {
		moved.To = c.name(c.target)
	}
	c.resp.Progress.Placements = []*pb.MovedPlacement{moved}
	return state.Read(c.cfg.Region, func(rows state.Reader) error {
		for _, kind := range record.PlacedKinds() {
			all := record.Range{Shard: record.ShardData, Tenant: c.space.Tenant, Namespace: c.space.Namespace, Kind: kind, Scope: record.ScopePlaced}
			if err := state.EachHead(rows, all, func(*record.Record) error { moved.Records++; return nil }); err != nil {
				return err
			}
		}
		return nil
	})
}

// share makes the group a member of the tenant. The other members then learn of it, and their servers join.
func (c *command) share(ctx context.Context, r *replica) error {
	tenant, namespace, exists := r.views.View().NamespaceIDs(c.ns.Tenant, c.ns.Namespace)
	own, _ := r.views.View().Tenant(c.ns.Tenant)
	if !r.federation.SharedWith(idOf(c.self), own.GetId()) || !c.cfg.Federation.SharedWith(idOf(r.doc.GetId()), c.space.Tenant) {
		invited, err := c.cfg.Federation.Admin().InviteMember(ctx, &pb.InviteMemberRequest{Tenants: []string{c.ns.Tenant}}, writer(c.principal))
		if err != nil {
			return err
		}
		invited.Invitation.Addresses = []string{c.cfg.Address}
		joining, cancel := context.WithTimeout(ctx, askWithin)
		defer cancel()
		_, err = r.federation.Admin().JoinFederation(joining, &pb.JoinFederationRequest{Invitation: invited.GetInvitation()}, writer(c.principal))
		return cmp.Or(err, waiting("the group is joining tenant %q", c.ns.Tenant))
	}
	if !exists || !r.federation.Homes().Federated(tenant, namespace) || !r.federation.Admin().OffersTenant(c.ns.Tenant) {
		return waiting("the group has not received the placements of the namespace")
	}
	return nil
}

func (c *command) disable(ctx context.Context) error {
	hold, err := holdOf(c.cfg.Region, c.space.Tenant, c.space.Namespace)
	inGroup := c.groupDocument(c.home.Region) != nil
	r, notServing := c.serving()
	if err != nil || !inGroup && hold == 0 && (notServing != nil || r.current().of(c.ns).State == stateOff) {
		if c.target != "" && c.target != idText(c.home.Region) {
			return cmp.Or(err, error(fault.New(fault.Conflict, "the home of namespace %q is region %s", c.ns.Namespace, c.home.Name).
				WithHint("change it with `supercluster namespace move`")))
		}
		c.resp.Home = c.home.Name
		return err
	}
	if err := cmp.Or(registry.CheckSurviveNode(c.req), notServing); err != nil {
		return err
	}
	if !inGroup && c.target != "" && c.target != idText(c.home.Region) {
		return fault.Field("home", "the namespace has not left region %s yet", c.home.Name)
	} else if !inGroup {
		c.target = idText(c.home.Region)
	}
	c.target = cmp.Or(c.target, r.current().preferred, c.self)
	c.resp.Home = c.name(c.target)
	all, err := r.fresh(ctx)
	if err == nil && all.of(c.ns).Stored {
		err = c.planReturn(r)
	}
	if err := cmp.Or(err, checkRollouts(r.views.View(), c.ns), c.count()); err != nil {
		return err
	}
	return c.begin(ctx, r, stateDisabling)
}

// begin stores a change in the group, unless the same one is in progress. For a surviving namespace, enabling only chooses the
// preferred region.
func (c *command) begin(ctx context.Context, r *replica, want string) error {
	all, err := r.fresh(ctx)
	if err != nil || c.req.GetDryRun() {
		return err
	}
	s := all.namespaces[c.ns]
	switch {
	case s.State == stateSurviving && want == stateEnabling:
		s = s.next(stateSurviving, c.target, c.principal)
		err = r.update(ctx, c.ns, s, true)
	case s.State != want || s.Home != c.target:
		if s.State == stateOff && want == stateEnabling {
			s.Source, s.Others = c.source, strings.Join(c.others, " ")
			if c.source == "" { // it was turned off after the checks
				return errChanged
			}
		}
		s = s.next(want, c.target, c.principal)
		err = r.update(ctx, c.ns, s, false)
	}
	if err != nil {
		return err
	}
	c.resp.Id = s.ID
	return waiting("the group is %s the setting", want)
}

// await is Busy until a change has ended, and this region serves the namespace accordingly.
func (c *command) await(ctx context.Context) error {
	r, err := c.serving()
	if err != nil {
		return waiting("%v", err)
	}
	all, err := r.fresh(ctx)
	if err != nil {
		return waiting("the group has no leader: %v", err)
	}
	s := all.namespaces[c.ns]
	c.target = s.Home
	hold, err := holdOf(c.cfg.Region, c.space.Tenant, c.space.Namespace)
	switch {
	case err != nil:
		return err
	case s.ID != c.resp.GetId():
		return fault.New(fault.Conflict, "another command has changed the setting of namespace %q", c.ns.Namespace)
	case s.State == stateEnabling || s.State == stateDisabling:
		return waiting("%s", cmp.Or(s.Waiting, "the group is "+s.State+" the setting"))
	case s.State == stateOff && hold != 0:
		return waiting("region %s is taking the namespace back", c.name(c.self))
	case s.Failure != "":
		return fault.New(fault.Conflict, "the setting was not changed: %s", s.Failure)
	case s.State == stateOff:
		c.resp.Home = c.home.Name
		return c.count()
	}
	c.describe(r.members())
	if _, zone := roster.SplitZone(r.store.Leader()); zone != s.Home {
		if time.Since(time.UnixMicro(int64(s.ID))) < leaderWithin {
			return waiting("region %s is becoming the leader", c.name(s.Home))
		}
		c.resp.Progress.Warnings = []string{"region " + c.name(s.Home) + " does not lead the group yet; it will when it is healthy"}
	}
	return c.count()
}
