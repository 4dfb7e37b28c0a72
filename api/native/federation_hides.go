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
	"supercluster/internal/fault"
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
	home := in.GetPlacement().GetHome()
	if home != "" {
		id, err := f.regionNamed(ctx, "placement.home", home)
		if err != nil {
			return nil, err
		}
		in = proto.CloneOf(in)
		in.GetPlacement().Home = idText(id)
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
	if err != nil || len(hidden) == 0 {
		return err
	}
	var all []string
	for _, h := range hidden {
		where := "here"
		if h.Own {
			where = "in other regions"
		}
		all = append(all, fmt.Sprintf("%s of region %q would no longer be visible %s", countsOf(h), h.Region, where))
	}
	what := fmt.Sprintf("namespace %q", p.GetNamespace())
	if p.GetPrefix() != "" {
		what = fmt.Sprintf("%q in %s", p.GetPrefix(), what)
	}
	return fault.New(fault.Conflict, "the new home of %s would start without the existing records: %s", what, strings.Join(all, "; ")).
		WithHint("save the records that you need so that you can write them to the new home, then repeat the command with --force (`force` in the API); if the current home is permanently lost, use --adopt to take over its records")
}

// shown says how many routes, config entries and service definitions the end of an exchange takes out of sight: those of a region, under
// one tenant or, by 0, under all. A lost region leaves for good by this, so it is no reason to refuse it.
func (f federationService) shown(region [16]byte, tenant uint32) ([]string, error) {
	h, err := f.api.cfg.Federation.Shown(region, tenant)
	counts := countsOf(h)
	if err != nil || counts == "" {
		return nil, err
	}
	return []string{fmt.Sprintf("no longer visible here: %s of region %q", counts, h.Region)}, nil
}

// countsOf says how many records of each kind are hidden.
func countsOf(h federation.Hidden) string {
	var all []string
	kinds := record.PlacedKinds()
	slices.SortStableFunc(kinds, func(a, b record.Kind) int { return cmp.Compare(a.Row().Class, b.Row().Class) }) // the most urgent first
	for _, k := range kinds {
		switch n, words := h.Records[k], &registry.KindOf(k).Words; {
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
