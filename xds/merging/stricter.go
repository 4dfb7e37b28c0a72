package merging

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/rules"
	"supercluster/xds/naming"
)

const (
	// DefaultWAFTimeout is how long a firewall may take if its policy has no timeout.
	DefaultWAFTimeout = time.Second

	defaultThreshold = 5
	// noMethod stands for an empty list of allowed methods, which would mean the default ones.
	noMethod = "NONE"
)

// Blocks reports whether there is a waf policy that rejects attacks.
func Blocks(p *pb.Waf) bool { return p != nil && p.GetMode() != pb.WafMode_WAF_MODE_DETECT }

// AtLeastAsStrict reports whether one waf policy rejects every request that another one rejects.
// A rule set can remove rules as well as add them, so both need the same sets.
func AtLeastAsStrict(a, b *pb.Waf) bool {
	if !Blocks(a) || !Blocks(b) {
		return !Blocks(b)
	}
	return naming.WAFCluster(a) == naming.WAFCluster(b) && max(1, a.GetParanoia()) >= b.GetParanoia() &&
		threshold(a) <= threshold(b) && rules.BodyLimit(a) <= rules.BodyLimit(b) &&
		(a.GetOnError() != pb.OnError_ON_ERROR_ALLOW || b.GetOnError() == pb.OnError_ON_ERROR_ALLOW && wafTimeout(a) >= wafTimeout(b)) &&
		len(Without(b.GetRules(), a.GetRules(), SameMessage)) == 0 && slices.Equal(a.GetRuleSets(), b.GetRuleSets()) &&
		len(Without(a.GetExceptions(), b.GetExceptions(), SameMessage))+len(Without(methodsOf(a), methodsOf(b), sameMethod)) == 0
}

// Stricter returns a waf policy that rejects what either of two rejects: that of a route, which
// may be nil, and that of the namespace that owns the service. The owner chooses the firewall and
// its rule sets.
func Stricter(route, owner *pb.Waf) *pb.Waf {
	switch {
	case route != nil && AtLeastAsStrict(route, owner):
		return route
	case !Blocks(route):
		return owner
	}
	out := proto.CloneOf(route)
	out.Service, out.Paranoia = owner.GetService(), max(route.GetParanoia(), owner.GetParanoia())
	out.Threshold = min(threshold(route), threshold(owner))
	out.MaxBody = uint32(min(rules.BodyLimit(route), rules.BodyLimit(owner)))
	out.Rules = append(out.Rules, Without(owner.GetRules(), route.GetRules(), SameMessage)...)
	out.RuleSets = owner.GetRuleSets()
	out.Exceptions = common(route.GetExceptions(), owner.GetExceptions(), SameMessage)
	if out.Methods = common(methodsOf(route), methodsOf(owner), sameMethod); len(out.Methods) == 0 {
		out.Methods = []string{noMethod}
	}
	if owner.GetOnError() != pb.OnError_ON_ERROR_ALLOW {
		out.OnError = owner.GetOnError()
	}
	if wafTimeout(owner) > wafTimeout(route) {
		out.Timeout = owner.GetTimeout()
	}
	return out
}

func wafTimeout(p *pb.Waf) time.Duration {
	return cmp.Or(p.GetTimeout().AsDuration(), DefaultWAFTimeout)
}

func threshold(p *pb.Waf) uint32 { return cmp.Or(p.GetThreshold(), defaultThreshold) }

func sameMethod(a, b string) bool { return a == b }

func methodsOf(p *pb.Waf) []string {
	if len(p.GetMethods()) == 0 {
		return rules.Methods
	}
	return p.GetMethods()
}

// Without returns the elements of a that b lacks.
func Without[T any](a, b []T, same func(T, T) bool) []T {
	return slices.DeleteFunc(slices.Clone(a), func(x T) bool {
		return slices.ContainsFunc(b, func(y T) bool { return same(x, y) })
	})
}

// common returns the elements of a that b has too.
func common[T any](a, b []T, same func(T, T) bool) []T { return Without(a, Without(a, b, same), same) }
