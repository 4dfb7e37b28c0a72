// Package overrideapi serves OverrideService. An override is authorized as the record that it replaces,
// and its calls are never forwarded to another region. A Service is safe for concurrent use.
package overrideapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"log/slog"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/federation/overrides"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

const (
	minDuration, maxDuration = time.Second, 7 * 24 * time.Hour
	defaultPage, maxPage     = 500, 1000
)

// Service implements OverrideService.
type Service struct {
	pb.UnimplementedOverrideServiceServer
	Core   *core.Core
	Region core.Region
}

// Describe returns the service with its routes and authorization rows.
func (s *Service) Describe() rpc.Service {
	return rpc.Service{
		Desc: &pb.OverrideService_ServiceDesc, Impl: s,
		HTTP: rpc.Gateway(pb.RegisterOverrideServiceHandlerClient, pb.NewOverrideServiceClient),
		Methods: []rpc.Method{
			rpc.Row("PutOverride", access.VerbPut, nil, core.ClassWrite, rpc.OneValue, slog.LevelInfo),
			rpc.Row("ListOverrides", access.VerbList, nil, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("DeleteOverride", access.VerbPut, nil, core.ClassWrite, rpc.Small, slog.LevelInfo),
		},
	}
}

func mayOverride(c *core.Caller, ref registry.Ref) error {
	if !overrides.Supported(ref.Kind) {
		return fault.Field("kind", "only config entries and flags can have an override").WithHint("use config or flag")
	}
	return c.Decide(core.About(access.VerbPut, ref))
}

// PutOverride creates or replaces an override.
func (s *Service) PutOverride(ctx context.Context, req *pb.PutOverrideRequest) (*pb.PutOverrideResponse, error) {
	c := core.CallFrom(ctx).Caller
	ref, err := registry.ResourceRef(req.GetResource())
	if err != nil {
		return nil, err
	}
	if err := mayOverride(c, ref); err != nil {
		return nil, err
	}
	d := req.GetDuration().AsDuration()
	if d < minDuration || d > maxDuration {
		return nil, fault.Field("duration", "an override must last between 1s and 7 days, not %s", d)
	}
	if err := s.Core.Reads.CatchUp(ctx); err != nil { // for the schemas and the number of overrides
		return nil, err
	}
	if entry := req.GetResource().GetConfig(); entry != nil && entry.GetFormat() == pb.Format_FORMAT_UNSPECIFIED {
		entry.Format = s.Core.Records.Format(ctx, ref)
	}
	op, res, err := s.Core.Writes.Put(ctx, func(v *registry.View) (record.Op, error) {
		return overrides.PutOp(v, req.GetResource(), time.Now().Add(d), s.Core.Writes.Of(ctx, c, req.GetOptions()))
	})
	if err != nil {
		return nil, err
	}
	s.Core.Writes.Settle(ctx, op, res)
	resp := &pb.PutOverrideResponse{Header: core.WriteHeader(res)}
	// A retry reports the expiry of the first attempt. The write stands even if these reads fail.
	if rec, found, _, _ := s.Region.Get(ctx, op.Txn.Then[0].Key, res.Revision, record.LevelLocal); found && rec.ModifyRevision == res.Revision {
		if o := registry.DecodeOverride(&rec); o != nil && o.Writer.Actor == c.Principal.Name {
			resp.Override = describe(ref.NamespaceKey, o)
		}
	}
	if _, _, err := s.Core.Records.Get(ctx, ref, 0, record.LevelLocal); fault.Is(err, fault.NotFound) {
		resp.Warnings = []string{"no value is stored under this name, so it exists only until the override ends"}
	}
	return resp, nil
}

// DeleteOverride ends an override.
func (s *Service) DeleteOverride(ctx context.Context, req *pb.DeleteOverrideRequest) (*pb.DeleteOverrideResponse, error) {
	c := core.CallFrom(ctx).Caller
	kind, _ := registry.ResourceKind(req.GetKind()) // mayOverride rejects an unknown kind
	ref := registry.RefTo(kind, req.GetTenant(), req.GetNamespace(), req.GetName())
	if err := mayOverride(c, ref); err != nil {
		return nil, err
	}
	res, err := s.Core.Writes.Write(ctx, func(v *registry.View) (record.Op, error) {
		target, err := registry.ResourceKey(v, ref)
		if err != nil {
			return record.Op{}, err
		}
		return registry.DeleteOverrideOp(target, 0, s.Core.Writes.Of(ctx, c, req.GetOptions()))
	})
	if err != nil {
		return nil, err
	}
	return &pb.DeleteOverrideResponse{Header: core.WriteHeader(res)}, nil
}

// ListOverrides lists the overrides that the caller may see. It works without a leader.
func (s *Service) ListOverrides(ctx context.Context, req *pb.ListOverridesRequest) (*pb.ListOverridesResponse, error) {
	c := core.CallFrom(ctx).Caller
	scope, err := listScope(c, req)
	if err != nil {
		return nil, err
	}
	after, err := base64.RawURLEncoding.DecodeString(req.GetPageToken())
	if err != nil || len(after) > 0 && strings.Count(string(after), "\x00") != 3 {
		return nil, fault.Field("page_token", "the token was not issued by this server")
	}
	v, header, err := s.Core.Reads.View(ctx, nil)
	if err == nil && scope.Tenant != "" {
		_, err = v.Resolve("", scope.Tenant, scope.Namespace)
	}
	if err != nil {
		return nil, err
	}
	resp := &pb.ListOverridesResponse{Header: header}
	for o := range registry.Overrides(v.View) {
		in, ok := v.NamespaceNamed(o.Target.Tenant, o.Target.Namespace)
		ok = ok && cmp.Or(scope.Tenant, in.Tenant) == in.Tenant && cmp.Or(scope.Namespace, in.Namespace) == in.Namespace
		if !ok || !c.Principal.Allows(core.ListOne(registry.Ref{NamespaceKey: in, Kind: o.Target.Kind, Name: o.Target.Name})) {
			continue
		}
		if item := describe(in, o); sortKey(item) > string(after) {
			resp.Overrides = append(resp.Overrides, item)
		}
	}
	slices.SortFunc(resp.Overrides, func(a, b *pb.Override) int { return strings.Compare(sortKey(a), sortKey(b)) })
	if size := min(cmp.Or(int(req.GetPageSize()), defaultPage), maxPage); len(resp.Overrides) > size {
		resp.Overrides = resp.Overrides[:size]
		resp.NextPageToken = base64.RawURLEncoding.EncodeToString([]byte(sortKey(resp.Overrides[size-1])))
	}
	return resp, nil
}

// listScope authorizes a list, and returns what it covers. An empty field stands for all.
func listScope(c *core.Caller, req *pb.ListOverridesRequest) (registry.NamespaceKey, error) {
	scope := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	switch {
	case req.GetAllTenants() && req.GetTenant()+req.GetNamespace() != "":
		return scope, fault.Field("all_tenants", "cannot be combined with tenant or namespace")
	case req.GetAllTenants():
		scope = registry.NamespaceKey{}
	case req.GetAllNamespaces():
		scope.Namespace = ""
	}
	need := access.Request{Verb: access.VerbList, Kind: record.KindFlag, Tenant: scope.Tenant, Namespace: scope.Namespace, Match: access.MatchAny}
	if !c.Principal.Allows(need) {
		need.Kind = record.KindConfig
	}
	return scope, cmp.Or(c.Decide(need), core.CheckAllNamespaces(req.GetAllNamespaces(), req.GetNamespace()))
}

func sortKey(o *pb.Override) string {
	return o.GetTenant() + "\x00" + o.GetNamespace() + "\x00" + o.GetKind() + "\x00" + o.GetName()
}

func describe(in registry.NamespaceKey, o *registry.Override) *pb.Override {
	return &pb.Override{
		Tenant: in.Tenant, Namespace: in.Namespace, Kind: o.Target.Kind.Name(), Name: o.Target.Name, Summary: o.Summary,
		Expires: timestamppb.New(o.Expires), Author: o.Writer.Actor, Time: timestamppb.New(time.Unix(0, o.Writer.Time)), Message: o.Writer.Message,
	}
}
