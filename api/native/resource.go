package native

import (
	"context"
	"encoding/hex"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/ir"
)

// resourceService has one way to every kind that the table of kinds lets users write. The calls of single kinds are thin forms of it.
type resourceService struct {
	pb.UnimplementedResourceServiceServer
	api *API
}

// refTo names what a request is about.
func refTo(kind, tenant, namespace, name string) (registry.Ref, error) {
	k, err := registry.ResourceKind(kind)
	return registry.RefTo(k, tenant, namespace, name), err
}

func (r resourceService) PutResource(ctx context.Context, req *pb.PutResourceRequest) (*pb.PutResourceResponse, error) {
	ref, err := registry.ResourceRef(req.GetResource())
	if err != nil {
		return nil, err
	}
	cond := registry.Condition{ExpectRevision: req.GetExpectRevision(), CreateOnly: req.GetCreateOnly(), AtOnce: req.GetAtOnce()}
	entry := req.GetResource().GetConfig()
	dropped := r.api.configWarnings(ctx, ref, entry.GetFormat(), entry.GetValue())
	dropped = append(dropped, r.api.droppedSettings(ref, req.GetResource().GetSecret())...)
	dropped = append(dropped, r.api.placementWarnings(ctx, ref, req.GetResource())...)
	before := r.api.cfg.Views.View()
	header, answer, err := r.put(ctx, ref, req.GetResource(), cond, req.GetOptions(), req.GetForce())
	if err != nil {
		return nil, err
	}
	v := r.api.cfg.Views.View()
	resp := &pb.PutResourceResponse{Header: header, Resource: answer, Warnings: append(dropped, r.api.warningsOf(ctx, v, answer)...)}
	resp.Warnings = append(resp.Warnings, r.api.scheduleWarnings(ctx, answer.GetBackupSchedule())...)
	resp.Warnings = append(resp.Warnings, r.api.versionWarner(ctx, v)(answer)...)
	resp.Warnings = append(resp.Warnings, ir.ReconnectWarnings(before, v, ref)...)
	resp.RollingOut = rollsOut(cond, answer)
	if resp.GetRollingOut() && v.WrittenAt(ref) == 0 {
		resp.Warnings = append(resp.Warnings, firstRolloutWarning)
	}
	return resp, nil
}

// rollsOut reports whether a result of put is the candidate of a rollout, and so is not stored yet.
func rollsOut(cond registry.Condition, answer *pb.Resource) bool {
	return !cond.AtOnce && registry.WantsRollout(answer) && registry.ResourceRecord(answer).GetMeta() == nil
}

// put writes a resource and gives it as it is stored; a config entry without its value.
func (r resourceService) put(
	ctx context.Context, ref registry.Ref, in *pb.Resource, cond registry.Condition, o *pb.WriteOptions, force bool,
) (*pb.WriteHeader, *pb.Resource, error) {
	c := core.CallFrom(ctx).Caller
	in, err := r.api.placing(ctx, ref, in, force)
	if err != nil {
		return nil, nil, err
	}
	if err := r.api.checkSurvival(ctx, in.GetNamespace()); err != nil {
		return nil, nil, err
	}
	if err := r.api.checkSchedule(ctx, in.GetBackupSchedule()); err != nil {
		return nil, nil, err
	}
	done, err := r.api.core.Writes.Resource(ctx, c, ref, in, cond, o)
	if err != nil {
		return nil, nil, notFederated(err, ref)
	}
	header := core.WriteHeader(done.Result)
	r.api.core.Writes.Stamp(header, ref.Kind)
	// A repeated request ID may belong to the write of another record, so this one is only read.
	if registry.RollsOut(done.Op) || done.Result.Duplicate && done.Message != nil && !c.Principal.Allows(core.About(access.VerbGet, ref)) {
		return header, registry.ResourceOf(ref.Kind, done.Message), nil
	}
	v := r.api.core.Reads.Written()
	rec, _, err := r.api.core.Records.Get(ctx, ref, done.Result.Revision, record.LevelLocal)
	if err != nil {
		// It is written, and what it was then is gone: a retry of a write from long ago, or a compaction.
		return header, registry.ResourceOf(ref.Kind, done.Message), nil
	}
	answer, err := r.answer(v, ref, &rec)
	if c := answer.GetConfig(); c != nil {
		c.Value = nil
	}
	r.api.showSurvival(answer)
	return header, answer, err
}

func (r resourceService) answer(v *core.Reading, ref registry.Ref, rec *record.Record) (*pb.Resource, error) {
	answer, err := registry.ResourceAnswer(v.View, ref.NamespaceKey, v.SourceOf(rec), rec)
	core.MaskOverride(answer.GetConfig())
	core.MaskOverride(answer.GetFlag())
	if secret := answer.GetSecret(); secret.GetSource() != nil {
		var origin record.Origin
		if id, _ := hex.DecodeString(secret.GetStatus().GetHomeId()); copy(origin.Home[:], id) > 0 {
			secret.Source.HomeAge = v.Placed(&origin, 0).GetAge()
		}
	}
	return answer, err
}

func (r resourceService) GetResource(ctx context.Context, req *pb.GetResourceRequest) (*pb.GetResourceResponse, error) {
	ref, err := refTo(req.GetKind(), req.GetTenant(), req.GetNamespace(), req.GetName())
	if err != nil {
		return nil, err
	}
	v, header, rec, err := r.api.records(ctx, req.GetWithOverrides(), req.GetRead()).
		Read(ctx, core.CallFrom(ctx).Caller, ref, req.GetRevision(), req.GetRead())
	if err != nil {
		return nil, err
	}
	answer, err := r.answer(v, ref, &rec)
	noteOverride(ctx, v, rec.Key, answer)
	if req.GetRevision() == 0 {
		r.api.showSurvival(answer)
	}
	if m := answer.GetSecret(); m != nil && req.GetRevision() == 0 {
		m.Status = r.api.cfg.Replicas.WithCollisions(ctx, ref, m).GetStatus()
	}
	return &pb.GetResourceResponse{Header: header, Resource: answer}, err
}

func (r resourceService) ListResources(ctx context.Context, req *pb.ListResourcesRequest) (*pb.ListResourcesResponse, error) {
	ref, err := refTo(req.GetKind(), req.GetTenant(), req.GetNamespace(), req.GetPrefix())
	if err != nil {
		return nil, err
	}
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), "resources", ref.Kind.Name(), ref.Tenant, ref.Namespace, ref.Name)
	if err != nil {
		return nil, err
	}
	v, header, res, err := r.api.records(ctx, req.GetWithOverrides(), req.GetRead()).
		List(ctx, core.CallFrom(ctx).Caller, p.listing(ref), req.GetRead())
	if err != nil {
		return nil, err
	}
	resp := &pb.ListResourcesResponse{Header: header, NextPageToken: p.after(header, &res)}
	for i := range res.Records {
		answer, err := r.answer(v, ref, &res.Records[i])
		if err != nil {
			return nil, err
		}
		noteOverride(ctx, v, res.Records[i].Key, answer)
		r.api.showSurvival(answer)
		resp.Resources = append(resp.Resources, answer)
	}
	return resp, nil
}

func (r resourceService) DeleteResource(ctx context.Context, req *pb.DeleteResourceRequest) (*pb.DeleteResourceResponse, error) {
	ref, err := refTo(req.GetKind(), req.GetTenant(), req.GetNamespace(), req.GetName())
	if err != nil {
		return nil, err
	}
	if ref.Kind == record.KindSecret && !req.GetDestroy() {
		return r.api.cfg.SecretValues.DeleteSecret(ctx, req)
	}
	if ref.Kind != record.KindSecret && req.GetDestroy() {
		return nil, fault.Field("destroy", "applies only to secrets").WithHint("remove it")
	}
	warnings, before := r.api.placementWarnings(ctx, ref, nil), r.api.cfg.Views.View()
	header, err := r.delete(ctx, ref, req.GetExpectRevision(), req.GetOptions(), req.GetForce())
	if err != nil {
		return nil, err
	}
	warnings = append(warnings, ir.ReconnectWarnings(before, r.api.cfg.Views.View(), ref)...)
	warnings = append(warnings, credentialsLeft(before, ref)...)
	warnings = append(warnings, stillNamed(ctx, r.api.cfg.Views.View(), ref)...)
	all := append(fault.Warnings(warnings), r.api.leftBehind(ref)...)
	return &pb.DeleteResourceResponse{Header: header, Warnings: fault.Texts(all), WarningReasons: status.WarningReasons(all)}, nil
}

func (r resourceService) delete(ctx context.Context, ref registry.Ref, expect uint64, o *pb.WriteOptions, force bool) (*pb.WriteHeader, error) {
	c := core.CallFrom(ctx).Caller
	if _, err := r.api.placing(ctx, ref, nil, force); err != nil {
		return nil, err
	}
	if ref.Kind == record.KindTenant && expect == 0 {
		if err := r.api.applySets().ClearTenant(ctx, ref); err != nil {
			return nil, err
		}
	}
	res, err := r.api.core.Writes.Delete(ctx, c, ref, expect, o)
	if err != nil {
		return nil, notFederated(err, ref)
	}
	header := core.WriteHeader(res)
	r.api.core.Writes.Stamp(header, ref.Kind)
	return header, nil
}

func (r resourceService) ListResourceHistory(ctx context.Context, req *pb.ListResourceHistoryRequest) (*pb.ListResourceHistoryResponse, error) {
	ref, err := refTo(req.GetKind(), req.GetTenant(), req.GetNamespace(), req.GetName())
	if err != nil {
		return nil, err
	}
	h, err := r.api.history(ctx, ref, req)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListResourceHistoryResponse{Header: h.header}
	left := maxAnswer
	for i := range h.versions {
		answer, err := r.answer(h.reading, ref, &h.versions[i].Record)
		if err != nil {
			return nil, err
		}
		left -= proto.Size(answer)
		if resp.NextPageToken = h.endsBefore(i, left); resp.GetNextPageToken() != "" {
			break
		}
		if left < 0 {
			return nil, fault.New(fault.TooLarge, "the combined size of the versions of %s exceeds %s", ref, fault.Size(maxAnswer)).
				WithHint("use page_size to paginate, or limit to request fewer versions")
		}
		version := &pb.ResourceVersion{Resource: answer, Deleted: h.versions[i].Deleted, Candidate: h.versions[i].Candidate}
		resp.Versions = append(resp.Versions, version)
	}
	return resp, nil
}

func (r resourceService) RollbackResource(ctx context.Context, req *pb.RollbackResourceRequest) (*pb.RollbackResourceResponse, error) {
	ref, err := refTo(req.GetKind(), req.GetTenant(), req.GetNamespace(), req.GetName())
	if err != nil {
		return nil, err
	}
	in, candidate, err := r.version(ctx, ref, req.GetToRevision())
	if err != nil {
		return nil, err
	}
	dropped, before := r.api.placementWarnings(ctx, ref, in), r.api.cfg.Views.View()
	cond := registry.Condition{ExpectRevision: req.GetExpectRevision(), AtOnce: !candidate} // a candidate has never passed its steps
	header, answer, err := r.put(ctx, ref, registry.Replacement(in), cond, req.GetOptions(), req.GetForce())
	if err != nil {
		return nil, err
	}
	dropped = append(dropped, ir.ReconnectWarnings(before, r.api.cfg.Views.View(), ref)...)
	dropped = append(dropped, r.api.warningsOf(ctx, r.api.cfg.Views.View(), answer)...)
	return &pb.RollbackResourceResponse{Header: header, Resource: answer, Warnings: dropped, RollingOut: rollsOut(cond, answer)}, nil
}

// version gives a kept version of a record as it was written, to whoever may read and write the record. It also reports
// whether the version is a candidate that was never promoted.
func (r resourceService) version(ctx context.Context, ref registry.Ref, revision uint64) (*pb.Resource, bool, error) {
	if err := core.CallFrom(ctx).DecideAll([]access.Request{core.About(access.VerbPut, ref), core.About(access.VerbGet, ref)}); err != nil {
		return nil, false, err
	}
	if ref.Kind == record.KindSecret {
		return nil, false, fault.Field("kind", "the revisions of a secret do not contain its values, so this call cannot roll it back").
			WithHint("restore a value with `supercluster secret rollback`, or settings with `supercluster get secret NAME --revision N` and `supercluster apply`")
	}
	old, err := r.api.core.Records.Restorable(ctx, ref, revision)
	if err != nil {
		return nil, false, err
	}
	in, err := registry.ResourceAnswer(nil, ref.NamespaceKey, nil, &old.Record)
	return in, old.Candidate != nil, err
}

// records returns the records for a read, with or without overrides.
func (api *API) records(ctx context.Context, overrides bool, o *pb.ReadOptions) *core.Records {
	return api.core.Records.WithOverrides(overrides, core.CallFrom(ctx).Caller, o)
}

// noteOverride tells a reader in this region that applications receive an override of a resource.
func noteOverride(ctx context.Context, v *core.Reading, key record.Key, answer *pb.Resource) {
	if o := registry.OverrideOf(v.View, key); o != nil && answer != nil && !core.CallFrom(ctx).Forwarded() {
		answer.OverriddenUntil = timestamppb.New(o.Expires)
	}
}
