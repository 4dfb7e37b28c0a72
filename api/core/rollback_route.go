package core

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// Restorable is Listed for a rollback. It rejects a version of a route that had `to`, if its backends have been deleted since.
// They are records of their own, which the version does not contain. The CLI restores them first.
func (e *Records) Restorable(ctx context.Context, key registry.Ref, revision uint64) (registry.Version, error) {
	old, err := e.Listed(ctx, key, revision)
	if err != nil || key.Kind != record.KindRoute {
		return old, err
	}
	if lost, err := e.lostBackends(ctx, key, old.Value); err != nil || !lost {
		return old, err
	}
	return old, fault.New(fault.Conflict, "revision %d of route %q had `to`, and this call cannot restore its deleted backends",
		revision, key.Name).WithHint("`supercluster rollback` restores those that the CLI has noted; " +
		"otherwise, run `supercluster apply -f FILE` with a document of the route that has `to`")
}

// lostBackends reports whether a version would point a route back at a service that was created for it and has no instances.
func (e *Records) lostBackends(ctx context.Context, key registry.Ref, version []byte) (bool, error) {
	route := &pb.Route{}
	if err := proto.Unmarshal(version, route); err != nil || route.GetService() != key.Name {
		return false, err
	}
	if err := e.reads.CatchUp(ctx); err != nil {
		return false, err
	}
	v := e.reads.cfg.Views.View()
	if now, ok := v.Route(key.Tenant, key.Namespace, key.Name); ok && now.Route.GetService() == key.Name {
		return false, nil
	}
	for range v.Instances(key.Tenant, key.Namespace, registry.Filter{Service: key.Name}) {
		return false, nil
	}
	versions, _, err := e.History(ctx, registry.RefTo(record.KindService, key.Tenant, key.Namespace, key.Name), 0)
	last := slices.IndexFunc(versions, func(v registry.Version) bool { return !v.Deleted })
	if last < 0 {
		return false, err
	}
	service := &pb.Service{}
	err = proto.Unmarshal(versions[last].Value, service)
	return service.GetMetadata()[registry.RouteMark] == key.Name, err
}
