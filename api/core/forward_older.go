package core

import (
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/compat"
)

// explainOlder replaces the errors with which a home on an older release rejects a call.
func explainOlder(err error, home federation.Home, call *federation.ForwardedCall, guarded bool) error {
	e, ok := fault.As(err)
	switch {
	case !ok:
		return err
	case e.Reason == fault.UnknownMethod:
		return fault.Wrap(fault.Unsupported, err, "region %q runs a version that does not support this call", home.Name).
			WithHint("upgrade that region, or use a kind-specific command such as `config put`")
	case e.Kind == fault.Unsupported && strings.HasSuffix(e.Message, " is not forwarded"): // it does not know the kind
		return fault.Wrap(fault.Unsupported, err, "the home, region %q, runs a version that does not support this kind of resource", home.Name).
			WithHint("upgrade that region first")
	case guarded && e.Field == "route.hosts":
		return fault.Wrap(fault.Unsupported, err, "region %q runs a version that supports only the route fields hosts, prefix, service and port", home.Name).
			WithHint("upgrade that region first")
	case call.Role == access.RoleAnonymous.String() && strings.Contains(e.Message, ": role anonymous may not "):
		return fault.Wrap(fault.Unsupported, err, "region %q runs a version that cannot limit this call to the permissions of %q; nothing was changed", home.Name, call.Principal).
			WithHint("upgrade that region, or send the request directly to one of its servers")
	}
	return err
}

// guardRoutes has a home that does not know all of a route refuse it, where it would store one that takes more requests than are meant.
func guardRoutes(request proto.Message) bool {
	var at **pb.Route
	switch r := request.(type) {
	case *pb.PutRouteRequest:
		at = &r.Route
	case *pb.PutResourceRequest:
		if in, ok := r.GetResource().GetValue().(*pb.Resource_Route); ok {
			at = &in.Route
		}
		if in, ok := r.GetResource().GetValue().(*pb.Resource_Gateway); ok {
			plain := in.Gateway
			in.Gateway = compat.Guard(plain)
			return in.Gateway != plain
		}
		if in, ok := r.GetResource().GetValue().(*pb.Resource_Access); ok {
			in.Access = compat.Guard(in.Access)
		}
	}
	if at == nil {
		return false
	}
	plain := *at
	*at = registry.GuardRoute(plain)
	return *at != plain
}
