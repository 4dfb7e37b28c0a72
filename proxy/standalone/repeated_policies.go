package standalone

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
)

// fields says of some fields of a policy whether their later value is harmless or stricter. Any other difference weakens it.
// An omitted field is not taken for its default, since a more general policy may set it.
type fields map[protoreflect.Name]bool

// weakened describes what the later version of a protecting policy takes away.
func weakened(earlier, later proto.Message) (all []string) {
	var safe fields
	switch a := earlier.(type) {
	case *pb.Access:
		safe = safeInAccess(a, later.(*pb.Access))
	case *pb.Waf:
		safe = safeInWaf(a, later.(*pb.Waf))
	case *pb.Limit:
		safe = safeInLimit(a, later.(*pb.Limit))
	case *pb.Transform:
		safe = safeInTransform(a, later.(*pb.Transform))
	}
	for _, name := range differing(earlier, later, "target") {
		if !safe[name] {
			all = append(all, "the protection of its `"+string(name)+"`")
		}
	}
	return all
}

func safeInAccess(a, b *pb.Access) fields {
	// Each further kind of credential admits more clients.
	anonymous := a.GetJwt() == nil && a.GetApiKey() == nil && a.GetBasic() == nil && a.GetLogin() == nil
	return fields{
		"jwt": anonymous, "api_key": anonymous, "basic": anonymous, "login": anonymous,
		"external":      a.GetExternal() == nil,
		"literal_paths": !b.GetLiteralPaths(),
		"allow":         len(a.GetAllow()) == 0 || len(b.GetAllow()) > 0 && includes(a.GetAllow(), b.GetAllow()),
		"deny":          includes(b.GetDeny(), a.GetDeny()),
	}
}

func safeInWaf(a, b *pb.Waf) fields {
	const defaultThreshold = 5
	return fields{
		"mode":       b.GetMode() == pb.WafMode_WAF_MODE_BLOCK || a.GetMode() == pb.WafMode_WAF_MODE_DETECT,
		"paranoia":   b.GetParanoia() >= a.GetParanoia(),
		"threshold":  b.GetThreshold() > 0 && b.GetThreshold() <= cmp.Or(a.GetThreshold(), defaultThreshold),
		"rules":      includes(b.GetRules(), a.GetRules()),
		"exceptions": includes(a.GetExceptions(), b.GetExceptions()),
		"methods":    within(b.GetMethods(), a.GetMethods()),
		"on_error":   b.GetOnError() == pb.OnError_ON_ERROR_DENY || a.GetOnError() == pb.OnError_ON_ERROR_ALLOW,
		"timeout":    b.GetOnError() != pb.OnError_ON_ERROR_ALLOW,
		"max_body":   b.GetMaxBody() > 0 && b.GetMaxBody() <= a.GetMaxBody(),
		"locked":     len(without(a.GetLocked(), b.GetLocked())) == 0,
	}
}

func safeInLimit(a, b *pb.Limit) fields {
	loosened := func(was *pb.Rate) bool {
		return !slices.ContainsFunc(b.GetRates(), func(r *pb.Rate) bool {
			return len(differing(was, r, "requests", "burst")) == 0 && r.GetRequests() <= was.GetRequests() &&
				cmp.Or(r.GetBurst(), r.GetRequests()) <= cmp.Or(was.GetBurst(), was.GetRequests())
		})
	}
	return fields{
		"rates":       !slices.ContainsFunc(a.GetRates(), loosened),
		"cost":        b.GetCost() >= a.GetCost(),
		"connections": a.GetConnections() == nil,
		"bandwidth":   a.GetBandwidth() == nil,
		"on_error":    b.GetOnError() == pb.OnError_ON_ERROR_DENY,
		"locked":      len(without(a.GetLocked(), b.GetLocked())) == 0,
		"status":      true,
	}
}

func safeInTransform(a, b *pb.Transform) fields {
	keepsBody := func(x, y *pb.BodyChange) bool {
		return x == nil || y != nil && len(differing(x, y, "drop")) == 0 && len(without(x.GetDrop(), y.GetDrop())) == 0
	}
	keepsHeaders := len(without(a.GetRequest().GetHeaders().GetRemove(), b.GetRequest().GetHeaders().GetRemove())) == 0
	return fields{
		"request":       keepsHeaders && keepsBody(a.GetRequest().GetBody(), b.GetRequest().GetBody()),
		"response":      keepsBody(a.GetResponse().GetBody(), b.GetResponse().GetBody()),
		"max_body_size": b.GetMaxBodySize() > 0 && (a.GetMaxBodySize() == 0 || b.GetMaxBodySize() <= a.GetMaxBodySize()),
		"locked":        len(without(a.GetLocked(), b.GetLocked())) == 0,
		"compress":      true, "error_pages": true, "buffer_responses": true, "forward_body": true,
	}
}

// differing lists the fields in which two messages of one type differ, other than the ignored ones and those that a write sets.
func differing(a, b proto.Message, ignored ...protoreflect.Name) (names []protoreflect.Name) {
	x, y := a.ProtoReflect(), b.ProtoReflect()
	for all, i := x.Descriptor().Fields(), 0; i < all.Len(); i++ {
		f := all.Get(i)
		if f.Name() == "meta" || f.Name() == "source" || slices.Contains(ignored, f.Name()) {
			continue
		}
		if x.Has(f) != y.Has(f) || x.Has(f) && !x.Get(f).Equal(y.Get(f)) {
			names = append(names, f.Name())
		}
	}
	return names
}

// within reports whether a list, which stands for everything if it is empty, has only entries of another.
func within(some, all []string) bool { return len(some) > 0 && len(without(some, all)) == 0 }
