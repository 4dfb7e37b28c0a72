package native

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/federation/channels"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// placing judges the write of a placement and gives it with the id of the home; other writes it leaves as they are. in is nil for one that is
// taken back.
func (api *API) placing(ctx context.Context, ref registry.Ref, in *pb.Resource, force bool) (*pb.Resource, error) {
	if ref.Kind != record.KindPlacement {
		return in, nil
	}
	f, verb, message := federationService{api: api}, access.VerbPut, "placement"
	if in == nil {
		verb, message = access.VerbDelete, ""
	}
	if _, _, err := f.begin(ctx, core.About(verb, ref)); err != nil {
		return nil, err
	}
	home, id := in.GetPlacement().GetHome(), [16]byte{}
	if home != "" {
		var err error
		if id, err = f.regionNamed(ctx, "placement.home", home); err != nil {
			return nil, err
		}
		in = proto.CloneOf(in)
		in.GetPlacement().Home = idText(id)
	}
	if err := api.checkPlacing(ctx, ref.NamespaceKey, ref.Name, id); err != nil {
		return nil, err
	}
	if force || in != nil && home == "" {
		return in, nil // without a home the write says what is wrong
	}
	tenant, namespace, err := f.placeOf(ctx, message, ref.Tenant, ref.Namespace)
	if err != nil {
		return nil, err
	}
	p := &pb.Placement{Tenant: tenant.Name, Namespace: namespace.name, Prefix: strings.TrimPrefix(ref.Name, "/"), Home: home}
	return in, api.hidesNothing(ctx, tenant.ID, namespace.id, p, in == nil)
}

// hidesNothing refuses a change of homes that takes records out of sight: the routes and the config of a namespace would be gone at once.
func (api *API) hidesNothing(ctx context.Context, tenant, namespace uint32, p *pb.Placement, removed bool) error {
	if err := api.core.Reads.CatchUp(ctx); err != nil {
		return err
	}
	hidden, err := api.cfg.Federation.Hides(tenant, namespace, p, removed)
	if err != nil {
		return err
	}
	if len(hidden) == 0 {
		return api.shadowsNothing(ctx, tenant, namespace, p)
	}
	var all []string
	for _, h := range hidden {
		where := "here"
		if h.Own {
			where = "in other regions"
		}
		all = append(all, fmt.Sprintf("%s of region %q would no longer be visible %s", countsOf(h.Records), h.Region, where))
		if counts := countsOf(h.Protective); counts != "" {
			all = append(all, fmt.Sprintf("of these, %s would stay in force without updates", counts))
		}
	}
	what := fmt.Sprintf("namespace %q", p.GetNamespace())
	if p.GetPrefix() != "" {
		what = fmt.Sprintf("%q in %s", p.GetPrefix(), what)
	}
	return fault.New(fault.Conflict, "the new home of %s would start without the existing records: %s", what, strings.Join(all, "; ")).
		WithHint("save the records that you need so that you can write them to the new home, then repeat the command with --force (`force` in the API); if the current home is permanently lost, use --adopt to take over its records")
}

// shadowsNothing refuses a change of homes after which a local policy would apply instead of the one of its home.
func (api *API) shadowsNothing(ctx context.Context, tenant, namespace uint32, p *pb.Placement) error {
	admin, ok := api.cfg.Federation.(federation.Admin)
	if !ok {
		return nil
	}
	keys, err := admin.Shadowing(tenant, namespace, p)
	if err != nil || len(keys) == 0 {
		return err
	}
	counts := map[record.Kind]int{}
	for _, k := range keys {
		counts[k.Kind]++
	}
	what, k := countsOf(counts), keys[0]
	if core.CallFrom(ctx).Principal.Allows(core.About(access.VerbGet, registry.RefTo(k.Kind, p.GetTenant(), p.GetNamespace(), k.Name))) {
		what += fmt.Sprintf(", such as %s %q", k.Kind.Name(), k.Name)
	}
	return fault.New(fault.Conflict, "local policies would shadow those of the same names in the new home, even its deny rules: %s", what).
		WithHint("repeat the command with --force (`force` in the API), and then run `supercluster delete KIND NAME --no-forward` for each")
}

// countsOf says how many records of each kind are hidden.
func countsOf(records map[record.Kind]int) string {
	var all []string
	kinds := record.PlacedKinds()
	slices.SortStableFunc(kinds, func(a, b record.Kind) int { return cmp.Compare(a.Row().Class, b.Row().Class) }) // the most urgent first
	for _, k := range kinds {
		switch n, words := records[k], &registry.KindOf(k).Words; {
		case n == 1:
			all = append(all, "1 "+words.One)
		case n > 1:
			all = append(all, fmt.Sprintf("%d %s", n, words.Many))
		}
	}
	if n := len(all) - 1; n > 0 {
		return strings.Join(all[:n], ", ") + " and " + all[n]
	}
	return strings.Join(all, "")
}

// preview collects the effects of a change of the federation, before it is made.
type preview struct {
	federationService
	*pb.PreviewChangeResponse
	// risks are the warnings about protections that can end.
	risks []string
	// rest are the warnings about the leftovers of a placement change.
	rest []string
}

func (api *API) newPreview() *preview {
	return &preview{federationService: federationService{api: api}, PreviewChangeResponse: &pb.PreviewChangeResponse{}}
}

// admin returns the complete interface of the federation. Other implementations lack the previews.
func (p *preview) admin() (federation.Admin, bool) {
	admin, ok := p.api.cfg.Federation.(federation.Admin)
	return admin, ok
}

func (s retentionService) PreviewChange(ctx context.Context, req *pb.PreviewChangeRequest) (*pb.PreviewChangeResponse, error) {
	p := s.api.newPreview()
	c, _, err := p.begin(ctx, access.Request{Verb: access.VerbList, Kind: access.KindFederation, Name: "preview"})
	if err != nil {
		return nil, err
	}
	if err := s.api.core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	switch x := req.GetChange().(type) {
	case *pb.PreviewChangeRequest_RemovePeer:
		_, err = p.removal(ctx, x.RemovePeer)
	case *pb.PreviewChangeRequest_LinkTenant:
		// Resolving the remote name reveals which tenants a peer has.
		tenant := x.LinkTenant.GetTenant()
		if err := c.Decide(access.Request{Verb: access.VerbAdmin, Kind: access.KindTenant, Tenant: tenant, Name: tenant}); err != nil {
			return nil, err
		}
		_, err = p.link(ctx, x.LinkTenant, func() (bool, error) { return s.api.askLeader(ctx, c, req, p.PreviewChangeResponse) })
	case *pb.PreviewChangeRequest_PutImport:
		err = p.selection(ctx, x.PutImport)
	case *pb.PreviewChangeRequest_PutChannel:
		err = p.channel(ctx, x.PutChannel.GetChannel())
	case *pb.PreviewChangeRequest_PutPlacement:
		if _, err = registry.Normal(record.KindPlacement, x.PutPlacement.GetPlacement()); err == nil {
			err = p.placement(ctx, x.PutPlacement.GetPlacement())
		}
	case *pb.PreviewChangeRequest_DeletePlacement:
		d := x.DeletePlacement
		err = p.placement(ctx, &pb.Placement{Tenant: d.GetTenant(), Namespace: d.GetNamespace(), Prefix: d.GetPrefix()})
	case *pb.PreviewChangeRequest_Adopt:
		err = p.adoption(ctx, x.Adopt.GetPlacement())
	}
	p.Warnings = append(p.Warnings, p.rest...)
	return p.PreviewChangeResponse, err
}

// add describes records that a region stops showing or updating.
func (p *preview) add(h federation.Hidden) {
	where, region := "here", p.api.cfg.Views.View().HomeOf(nil)
	if h.Peer != "" {
		where, region = fmt.Sprintf("in region %q", h.Peer), h.Peer
	} else if h.Own {
		where, region = "in other regions", ""
	}
	hidden := map[record.Kind]int{}
	for _, kind := range record.PlacedKinds() {
		hidden[kind] = h.Records[kind] - h.Protective[kind]
		if n := h.Records[kind]; n > 0 {
			p.Affected = append(p.Affected, &pb.AffectedRecords{
				Home: h.Region, Region: region, Kind: kind.Name(), Hidden: uint64(hidden[kind]), Retained: uint64(n - hidden[kind]),
			})
		}
	}
	if counts := countsOf(hidden); counts != "" {
		p.Warnings = append(p.Warnings, fmt.Sprintf("no longer visible %s: %s of region %q", where, counts, h.Region))
	}
	counts := countsOf(h.Protective)
	if counts == "" {
		return
	}
	text := fmt.Sprintf("retained %s, in force but without updates: %s of region %q", where, counts, h.Region)
	if h.Own {
		p.risks = append(p.risks, text)
	} else {
		text += "; `supercluster federation retained` lists them"
	}
	p.Warnings = append(p.Warnings, text)
}

// shown adds the records of a region under one tenant, or under all tenants for 0.
func (p *preview) shown(region [16]byte, tenant uint32) error {
	h, err := p.api.cfg.Federation.Shown(region, tenant)
	p.add(h)
	return err
}

// removal returns the peer that a request removes.
func (p *preview) removal(ctx context.Context, req *pb.RemovePeerRequest) ([16]byte, error) {
	region, err := p.regionNamed(ctx, "region", req.GetRegion())
	if err != nil {
		return region, err
	}
	if region == p.api.cfg.Region.Status().RegionID {
		return region, fault.Field("region", "%q is the local region", req.GetRegion()).WithHint("specify a peer; `supercluster region peer ls` lists the peers")
	}
	if err := p.api.checkLeaving(ctx, region, 0); err != nil {
		return region, err
	}
	if admin, ok := p.admin(); ok {
		if _, healing := admin.HealingSince(); healing {
			p.Warnings = append(p.Warnings, fmt.Sprintf("this region is healing: removing %q accepts the loss of the records that only it has; "+
				"`supercluster region unfence --dry-run` shows the counts", req.GetRegion()))
		}
	}
	p.endingAccess(ctx, region)
	p.strandedGuests(ctx, region)
	return region, p.shown(region, 0)
}

func (p *preview) selection(ctx context.Context, req *pb.PutImportRequest) error {
	_, err := p.regionNamed(ctx, "region", req.GetRegion())
	admin, ok := p.admin()
	if err != nil || !ok {
		return err
	}
	region, err := admin.PeerNamed(req.GetRegion())
	if err != nil {
		return err
	}
	selector, err := channels.ParseSelector(req.GetSelector())
	if err != nil {
		return err
	}
	h, err := admin.Unselected(region, selector)
	p.add(h)
	return err
}

func (p *preview) channel(ctx context.Context, c *pb.Channel) error {
	for _, region := range c.GetAudience() {
		if _, err := p.regionNamed(ctx, "channel.audience", region); err != nil {
			return err
		}
	}
	admin, ok := p.admin()
	if !ok {
		return nil
	}
	doc, err := admin.ParseChannel(c)
	if err != nil {
		return err
	}
	all, err := admin.Unexported(*doc)
	for _, h := range all {
		p.add(h)
	}
	return err
}

// placement previews the put of a placement, or its deletion if it has no home.
func (p *preview) placement(ctx context.Context, x *pb.Placement) error {
	tenant, namespace, err := p.placeOf(ctx, "", x.GetTenant(), x.GetNamespace())
	admin, ok := p.admin()
	if err != nil || !ok {
		return err
	}
	home, _ := admin.RegionID(x.GetHome()) // Hides reports a region that is unknown
	if err := p.api.checkPlacing(ctx, registry.NamespaceOf(tenant.Name, namespace.name), x.GetPrefix(), home); err != nil {
		return err
	}
	x = &pb.Placement{Namespace: namespace.name, Prefix: strings.TrimPrefix(x.GetPrefix(), "/"), Home: x.GetHome()}
	all, err := admin.Hides(tenant.ID, namespace.id, x, x.GetHome() == "")
	if err != nil {
		return err
	}
	for _, h := range all {
		p.add(h)
	}
	shadowing, err := admin.Shadowing(tenant.ID, namespace.id, x)
	if err != nil {
		return err
	}
	p.RequiresForce = len(all)+len(shadowing) > 0
	left, err := admin.LeftoversOf(tenant.ID, namespace.id, x.GetPrefix(), x.GetHome())
	if left.RemovedHome != "" {
		p.rest = append(p.rest, fmt.Sprintf("without --adopt, the hidden records of the removed region %q are given up", left.RemovedHome))
	}
	var names []string
	for _, k := range left.Examples {
		if core.CallFrom(ctx).Principal.Allows(core.About(access.VerbGet, registry.RefTo(k.Kind, tenant.Name, namespace.name, k.Name))) {
			names = append(names, fmt.Sprintf("%s %q", k.Kind.Name(), k.Name))
		}
	}
	if counts := countsOf(left.Local); counts != "" {
		if len(names) > 0 {
			counts += ", such as " + strings.Join(names, ", ")
		}
		p.rest = append(p.rest, "local records shadow the home's records of the same names, even its deny rules, and cannot be updated here: "+counts+
			"; write the ones that you need in the home, then run `supercluster delete KIND NAME --no-forward` here for each")
	}
	return err
}

// placementWarnings returns the warnings about a placement that is about to be put, or deleted if in
// is nil. It returns none for other kinds, and for a change that the write will reject.
func (api *API) placementWarnings(ctx context.Context, ref registry.Ref, in *pb.Resource) []string {
	if ref.Kind != record.KindPlacement || api.cfg.Federation == nil {
		return nil
	}
	p, verb := api.newPreview(), access.VerbPut
	if in == nil {
		verb = access.VerbDelete
	}
	x := &pb.Placement{Tenant: ref.Tenant, Namespace: ref.Namespace, Prefix: ref.Name, Home: in.GetPlacement().GetHome()}
	if !core.CallFrom(ctx).Principal.Allows(core.About(verb, ref)) || api.core.Reads.CatchUp(ctx) != nil || p.placement(ctx, x) != nil {
		return nil
	}
	return append(p.Warnings, p.rest...)
}

func (p *preview) adoption(ctx context.Context, x *pb.Placement) error {
	tenant, namespace, err := p.placeOf(ctx, "", x.GetTenant(), x.GetNamespace())
	if err != nil {
		return err
	}
	home, err := p.regionNamed(ctx, "placement.home", x.GetHome())
	if err != nil {
		return err
	}
	if err := p.api.checkPlacing(ctx, registry.NamespaceOf(tenant.Name, namespace.name), x.GetPrefix(), home); err != nil {
		return err
	}
	follows := home != p.api.cfg.Region.Status().RegionID
	all, err := p.api.cfg.Adopter.Placements().Adoptable(tenant.ID, namespace.id, strings.TrimPrefix(x.GetPrefix(), "/"), follows)
	text := "to be adopted by this region: "
	if follows {
		text = fmt.Sprintf("to be replaced by the records of region %q: ", x.GetHome())
	}
	p.Warnings = append(p.Warnings, text+cmp.Or(countsOf(all), "no records"))
	return err
}
