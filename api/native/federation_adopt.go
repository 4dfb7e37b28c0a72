package native

import (
	"context"
	"strconv"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/move"
	"supercluster/federation/adoption"
	"supercluster/federation/placement"
	"supercluster/internal/base/fault"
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
	if err := a.api.checkPlacing(ctx, in, prefix, home); err != nil {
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
	for _, entry := range resp.GetData() {
		request := core.On(access.VerbList, protectionOf(entry), in.Tenant, in.Namespace, req.GetPrefix())
		request.Match = access.MatchPrefix
		if err := core.CallFrom(ctx).Decide(request); err != nil {
			return nil, err
		}
	}
	show := func(rec *record.Record) (*pb.Resource, error) {
		ref := registry.RefTo(rec.Key.Kind, in.Tenant, in.Namespace, rec.Key.Name)
		// A denial names the prefix of the request, not the record.
		if err := core.CallFrom(ctx).Decide(core.On(access.VerbList, ref.Kind, in.Tenant, in.Namespace, req.GetPrefix())); err != nil {
			return nil, err
		}
		return resourceService{api: a.api}.answer(v, ref, rec)
	}
	for i := range all {
		one := &pb.Superseded{Region: all[i].Region, Deleted: all[i].Kept.Deleted}
		if !one.GetDeleted() {
			one.Kept, err = show(&all[i].Kept)
		}
		if err == nil && all[i].Current != nil {
			one.Current, err = show(all[i].Current)
		}
		if err != nil {
			return nil, err
		}
		resp.Records = append(resp.Records, one)
	}
	return resp, nil
}

// protectionOf returns the kind that a caller must be allowed to list in order to see an entry.
func protectionOf(entry *pb.SupersededData) record.Kind {
	switch entry.GetKind() {
	case adoption.DataKey:
		return record.KindKV
	case record.KindCertificate.Name():
		return record.KindCertificate
	}
	return record.KindSecret
}

// supersededPage reads one page. Its token holds the number of records before it, and their total,
// by which a change of the list between two pages is noticed.
func (a adoptionService) supersededPage(space adoption.Space, req *pb.ListSupersededRequest) ([]adoption.Superseded, *pb.ListSupersededResponse, error) {
	list := "superseded"
	if req.GetRegionalData() {
		list = "superseded data"
	}
	p, err := pageOf(0, req.GetPageToken(), list, req.GetTenant(), req.GetNamespace(), req.GetPrefix())
	if err != nil {
		return nil, nil, err
	}
	before := p.revision
	var all []adoption.Superseded
	resp := &pb.ListSupersededResponse{}
	if req.GetRegionalData() {
		resp.Data, resp.Total, err = a.api.cfg.Adopter.SupersededData(space, req.GetPrefix(), before)
	} else {
		all, resp.Total, err = a.api.cfg.Adopter.Superseded(space, req.GetPrefix(), before, req.GetDeletions())
	}
	if err != nil {
		return nil, nil, err
	}
	count := strconv.FormatUint(resp.GetTotal(), 10)
	if before > 0 && p.last != count {
		return nil, nil, fault.New(fault.Conflict, "the superseded records have changed since the first page was read").WithHint("restart the listing from the first page")
	}
	if before += uint64(len(all) + len(resp.GetData())); before < resp.GetTotal() {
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
	if err != nil || !req.GetRegionalData() {
		return &pb.DiscardSupersededResponse{Discarded: n}, err
	}
	data, err := a.api.cfg.Adopter.DiscardData(ctx, space, req.GetPrefix(), a.writer(ctx))
	return &pb.DiscardSupersededResponse{Discarded: n + data}, err
}

func (api *API) moveService() *move.Service {
	f := federationService{api: api}
	return &move.Service{
		Adopter: api.cfg.Adopter, AskLeader: api.askLeader, Region: f.regionNamed, Namespace: adoptionService{api: api}.begin,
		Decide: func(ctx context.Context, r access.Request) error {
			_, _, err := f.begin(ctx, r)
			return err
		},
		Views: api.cfg.Views, Engines: api.cfg.Engines, Survival: api.cfg.Survival, HomeIsGroup: api.core.Reads.HomeIsGroup,
	}
}

// Survival moves namespaces to the group of several regions and back.
type Survival = move.Survival

type retentionService struct {
	pb.UnimplementedRetentionServiceServer
	api *API
}

// retainedRequest is the part of a request that selects retained records.
type retainedRequest interface {
	GetTenant() string
	GetNamespace() string
	GetPrefix() string
	GetRegion() string
}

// begin authorizes a request about retained records, and returns what it selects.
func (s retentionService) begin(ctx context.Context, verb access.Verb, req retainedRequest) (*placement.Table, placement.Selection, error) {
	space, err := adoptionService{api: s.api}.begin(ctx, verb, registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), req.GetPrefix())
	if err != nil {
		return nil, placement.Selection{}, err
	}
	return s.api.cfg.Adopter.Placements(), placement.Selection{Tenant: space.Tenant, Namespace: space.Namespace, Prefix: req.GetPrefix(), Region: req.GetRegion()}, nil
}

func (s retentionService) ListRetained(ctx context.Context, req *pb.ListRetainedRequest) (*pb.ListRetainedResponse, error) {
	table, selection, err := s.begin(ctx, access.VerbList, req)
	if err != nil {
		return nil, err
	}
	p, err := pageOf(0, req.GetPageToken(), "retained", req.GetTenant(), req.GetNamespace(), req.GetPrefix(), req.GetRegion())
	if err != nil {
		return nil, err
	}
	v, header, err := s.api.core.Reads.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	all, more, err := table.ListRetained(selection, p.last)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListRetainedResponse{Header: header}
	for i := range all {
		rec := &all[i].Record
		ref := registry.RefTo(rec.Key.Kind, req.GetTenant(), req.GetNamespace(), rec.Key.Name)
		if err := core.CallFrom(ctx).Decide(core.On(access.VerbList, ref.Kind, ref.Tenant, ref.Namespace, req.GetPrefix())); err != nil {
			return nil, err
		}
		resource, err := resourceService{api: s.api}.answer(v, ref, rec)
		if err != nil {
			return nil, err
		}
		resp.Records = append(resp.Records, &pb.Retained{Region: all[i].Region, Reason: all[i].Reason, Resource: resource})
	}
	if more {
		resp.NextPageToken = p.next(header.GetRevision(), all[len(all)-1].Cursor())
	}
	return resp, nil
}

func (s retentionService) DiscardRetained(ctx context.Context, req *pb.DiscardRetainedRequest) (*pb.DiscardRetainedResponse, error) {
	table, selection, err := s.begin(ctx, access.VerbDelete, req)
	if err != nil {
		return nil, err
	}
	n, err := table.DiscardRetained(ctx, selection, adoptionService{api: s.api}.writer(ctx))
	if err == nil {
		err = s.api.core.Reads.CatchUp(ctx)
	}
	return &pb.DiscardRetainedResponse{Discarded: n}, err
}
