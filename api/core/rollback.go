package core

import (
	"context"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Listed finds a kept version by the revision that the history shows of it: that of the region which wrote it. It looks in the history
// and not in the past, because the versions of an entry outlive compaction.
func (e *Records) Listed(ctx context.Context, key registry.Ref, revision uint64) (registry.Version, error) {
	versions, _, err := e.History(ctx, key, 0)
	if err != nil {
		return registry.Version{}, err
	}
	found, err := e.versionAt(key, versions, revision)
	switch {
	case err != nil:
		return registry.Version{}, err
	case found == nil:
		missing := fault.New(fault.NotFound, "%q has no retained version with revision %d", key.Name, revision).
			WithHint("list the retained versions: %s", historyOf(key))
		missing.Field = "to_revision"
		return registry.Version{}, missing
	case found.Deleted:
		return *found, fault.Field("to_revision", "revision %d deleted %q, so it has no content to restore", revision, key.Name)
	}
	return *found, nil
}

// historyOf gives the command that lists the kept versions of a record; for a config entry the one that every released client has.
func historyOf(key registry.Ref) string {
	if key.Kind == record.KindConfig {
		return "supercluster config history " + key.Name
	}
	return "supercluster history " + key.Kind.Name() + " " + key.Name
}

// versionAt finds a version by its revision at the region that wrote it, else by that of this region; nil: there is none. An entry whose
// home changed has versions of several regions, which count their revisions each by itself.
func (e *Records) versionAt(key registry.Ref, versions []registry.Version, revision uint64) (*registry.Version, error) {
	var found, here *registry.Version
	for i := range versions {
		v := &versions[i]
		if v.ModifyRevision == revision {
			here = v
		}
		if writtenRevision(&v.Record) != revision {
			continue
		}
		switch {
		case found == nil || found.Deleted && !v.Deleted:
			found = v
		case v.Origin.Home != found.Origin.Home && !v.Deleted:
			view := e.reads.cfg.Views.View()
			both := fault.New(fault.Conflict, "%q has two versions with revision %d, one from region %q and one from region %q", key.Name, revision,
				view.RegionOf(&found.Record), view.RegionOf(&v.Record)).
				WithHint("`%s -o yaml` shows both; put the version that you want to restore", historyOf(key))
			both.Field = "to_revision"
			return nil, both
		}
	}
	if found == nil {
		found = here
	}
	return found, nil
}

// writtenRevision is the revision of a version at the region that wrote it.
func writtenRevision(v *record.Record) uint64 {
	if v.Origin.HomeRevision != 0 {
		return v.Origin.HomeRevision
	}
	return v.ModifyRevision
}

// rollback has the home of an entry write the content of a version that this region lists.
func (f *Forwards) rollback(ctx context.Context, c *Call, p *placed, home federation.Home, r *pb.RollbackConfigRequest) (any, error) {
	ref := registry.NamespaceOf(r.GetTenant(), r.GetNamespace()).Config(r.GetName()).Ref()
	return f.writeAgain(ctx, c, p, home, ref, r.GetToRevision(), r, func(old *registry.Version) (any, error) {
		resp, err := f.hand(ctx, c, p, home, pb.ConfigService_PutConfig_FullMethodName, &pb.PutConfigRequest{
			Config: &pb.Config{
				Tenant: r.GetTenant(), Namespace: r.GetNamespace(), Name: r.GetName(), Value: old.Value, Format: pb.Format(old.Attributes.Format),
			},
			ExpectRevision: r.GetExpectRevision(), Options: r.GetOptions(),
		})
		if err != nil {
			return nil, err
		}
		put := resp.(*pb.PutConfigResponse)
		return &pb.RollbackConfigResponse{Header: put.GetHeader(), Config: put.GetConfig()}, nil
	})
}

// rollbackResource is rollback for records of any kind.
func (f *Forwards) rollbackResource(ctx context.Context, c *Call, p *placed, home federation.Home, r *pb.RollbackResourceRequest) (any, error) {
	kind, err := registry.ResourceKind(r.GetKind())
	if err != nil {
		return nil, err
	}
	ref := registry.RefTo(kind, r.GetTenant(), r.GetNamespace(), r.GetName())
	return f.writeAgain(ctx, c, p, home, ref, r.GetToRevision(), r, func(old *registry.Version) (any, error) {
		in, err := registry.ResourceAnswer(nil, ref.NamespaceKey, nil, &old.Record)
		if err != nil {
			return nil, err
		}
		resp, err := f.hand(ctx, c, p, home, pb.ResourceService_PutResource_FullMethodName, &pb.PutResourceRequest{
			Resource: registry.Replacement(in), ExpectRevision: r.GetExpectRevision(), AtOnce: old.Candidate == nil, Options: r.GetOptions(),
		})
		if err != nil {
			return nil, err
		}
		put := resp.(*pb.PutResourceResponse)
		return &pb.RollbackResourceResponse{Header: put.GetHeader(), Resource: put.GetResource(), RollingOut: put.GetRollingOut()}, nil
	})
}

// writeAgain has the home of a record write what a version says that this region lists. The home finds its own versions itself. One that
// it has not, or no longer, it gets as a put: this region may have written it, and keeps what it copied by itself.
func (f *Forwards) writeAgain(
	ctx context.Context, c *Call, p *placed, home federation.Home, ref registry.Ref, revision uint64, r proto.Message,
	put func(old *registry.Version) (any, error),
) (any, error) {
	old, err := f.records.Restorable(ctx, ref, revision)
	unlisted := fault.Is(err, fault.NotFound)
	if err != nil && !unlisted {
		return nil, err
	}
	if !unlisted && ref.Kind != record.KindConfig {
		in, err := registry.ResourceAnswer(nil, ref.NamespaceKey, nil, &old.Record)
		if err == nil {
			err = mayImply(c.Caller, access.VerbPut, ref, contentOf(ref.Kind, in))
		}
		if err != nil {
			return nil, err
		}
	}
	if unlisted || old.Origin.Home == home.Region {
		resp, err := f.hand(ctx, c, p, home, c.Method, r)
		if unlisted || !fault.Is(err, fault.NotFound) {
			return resp, err
		}
	}
	return put(&old)
}
