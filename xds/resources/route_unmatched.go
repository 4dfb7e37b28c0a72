package resources

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/anypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// unmatchedEntries returns the entries before and after the routes of a host. They respond to
// requests that no route handles, so that a transform for all requests applies to them.
func unmatchedEntries(host ir.Host) (first, last []*routev3.Route, err error) {
	if host.Unmatched == nil {
		return pathGuard(host), nil, nil
	}
	for _, guard := range pathGuard(host) {
		entries, err := withoutRoute(guard, host.Unmatched)
		if err != nil {
			return nil, nil, err
		}
		first = append(first, entries...)
	}
	last, err = withoutRoute(&routev3.Route{Match: prefix("/"), Action: answering(404, "")}, host.Unmatched)
	return first, last, err
}

// withoutRoute applies a transform to an entry that belongs to no route. Access policies do not
// guard such an entry, so a script sees only the response.
func withoutRoute(out *routev3.Route, t *pb.Transform) ([]*routev3.Route, error) {
	r := ir.Route{Policies: ir.Policies{Transform: &pb.Transform{Response: t.GetResponse(), Cors: t.GetCors()}}}
	if err := enable(out, r); err != nil {
		return nil, err
	}
	if t.GetLua() != "" {
		if err := enableScript(out, luaName, map[string]any{"response_lua": t.GetLua()}); err != nil {
			return nil, err
		}
	}
	return directEntries(out, r)
}

// enableScript enables a Lua filter of the listener for an entry.
func enableScript(out *routev3.Route, filter string, context map[string]any) error {
	config, err := scriptContext(context)
	if err != nil {
		return err
	}
	if out.TypedPerFilterConfig == nil {
		out.TypedPerFilterConfig = map[string]*anypb.Any{}
	}
	out.TypedPerFilterConfig[filter], err = pack(config)
	return err
}
