package native

import (
	"context"
	"strconv"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

type adoptionService struct {
	pb.UnimplementedAdoptionServiceServer
	api *API
}

// begin decides whether the caller may do something with the placements of a namespace, and finds it.
func (a adoptionService) begin(ctx context.Context, verb access.Verb, in registry.NamespaceKey, prefix string) (adoption.Space, error) {
	f := federationService{api: a.api}
	request := core.On(verb, access.KindPlacement, in.Tenant, in.Namespace, prefix)
	request.Match = access.MatchPrefix
	if _, _, err := f.begin(ctx, request); err != nil {
		return adoption.Space{}, err
	}
	tenant, namespace, err := f.placeOf(ctx, "", in.Tenant, in.Namespace)
	if err == nil {
		err = a.api.core.Reads.CatchUp(ctx)
	}
	return adoption.Space{Tenant: tenant.ID, Namespace: namespace.id}, err
}

func (a adoptionService) writer(ctx context.Context) record.Writer {
	return a.api.core.Writes.Of(ctx, core.CallFrom(ctx).Caller, nil).Writer
}

func (a adoptionService) Adopt(ctx context.Context, req *pb.AdoptRequest) (*pb.AdoptResponse, error) {
	p := req.GetPlacement()
	in, prefix := registry.NamespaceOf(p.GetTenant(), p.GetNamespace()), strings.TrimPrefix(p.GetPrefix(), "/")
	space, err := a.begin(ctx, access.VerbPut, in, prefix)
	if err != nil {
		return nil, err
	}
	if _, err := registry.Normal(record.KindPlacement, p); err != nil {
		return nil, err
	}
	home, err := federationService{api: a.api}.regionNamed(ctx, "placement.home", p.GetHome())
	if err != nil {
		return nil, err
	}
	resp, err := a.api.cfg.Adopter.Adopt(ctx, adoption.Order{Space: space, Prefix: prefix, Home: home, Force: req.GetForce(), Writer: a.writer(ctx)})
	if err != nil {
		return nil, err
	}
	resp.Placement.Tenant = in.Tenant
	return resp, nil
}

func (a adoptionService) ListSuperseded(ctx context.Context, req *pb.ListSupersededRequest) (*pb.ListSupersededResponse, error) {
	in := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	space, err := a.begin(ctx, access.VerbList, in, req.GetPrefix())
	if err != nil {
		return nil, err
	}
	v, header, err := a.api.core.Reads.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	all, resp, err := a.supersededPage(space, req)
	if err != nil {
		return nil, err
	}
	resp.Header = header
	show := func(rec *record.Record) (*pb.Resource, error) {
		ref := registry.RefTo(rec.Key.Kind, in.Tenant, in.Namespace, rec.Key.Name)
		// A denial names the prefix of the request, not the record.
		if err := core.CallFrom(ctx).Decide(core.On(access.VerbList, ref.Kind, in.Tenant, in.Namespace, req.GetPrefix())); err != nil {
			return nil, err
		}
		return resourceService{api: a.api}.answer(v, ref, rec)
	}
	for i := range all {
		one := &pb.Superseded{Region: all[i].Region}
		if one.Kept, err = show(&all[i].Kept); err == nil && all[i].Current != nil {
			one.Current, err = show(all[i].Current)
		}
		if err != nil {
			return nil, err
		}
		resp.Records = append(resp.Records, one)
	}
	return resp, nil
}

// supersededPage reads one page. Its token holds the number of records before it, and their total,
// by which a change of the list between two pages is noticed.
func (a adoptionService) supersededPage(space adoption.Space, req *pb.ListSupersededRequest) ([]adoption.Superseded, *pb.ListSupersededResponse, error) {
	p, err := pageOf(0, req.GetPageToken(), "superseded", req.GetTenant(), req.GetNamespace(), req.GetPrefix())
	if err != nil {
		return nil, nil, err
	}
	before := p.revision
	all, total, err := a.api.cfg.Adopter.SupersededAfter(space, req.GetPrefix(), before)
	if err != nil {
		return nil, nil, err
	}
	resp, count := &pb.ListSupersededResponse{Total: total}, strconv.FormatUint(total, 10)
	if before > 0 && p.last != count {
		return nil, nil, fault.New(fault.Conflict, "the superseded records have changed since the first page was read").WithHint("restart the listing from the first page")
	}
	if before += uint64(len(all)); before < total {
		resp.NextPageToken = p.next(before, count)
	}
	return all, resp, nil
}

func (a adoptionService) DiscardSuperseded(ctx context.Context, req *pb.DiscardSupersededRequest) (*pb.DiscardSupersededResponse, error) {
	space, err := a.begin(ctx, access.VerbDelete, registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), req.GetPrefix())
	if err != nil {
		return nil, err
	}
	n, err := a.api.cfg.Adopter.Discard(ctx, space, req.GetPrefix(), a.writer(ctx))
	return &pb.DiscardSupersededResponse{Discarded: n}, err
}
