package ir

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/rules"
)

const (
	// DefaultWAFTimeout is how long a firewall may take if its policy has no timeout.
	DefaultWAFTimeout = time.Second

	defaultThreshold = 5
	// noMethod stands for an empty list of allowed methods, which would mean the default ones.
	noMethod = "NONE"
)

// blocks reports whether there is a waf policy that rejects attacks.
func blocks(p *pb.Waf) bool { return p != nil && p.GetMode() != pb.WafMode_WAF_MODE_DETECT }

// atLeastAsStrict reports whether one waf policy rejects every request that another one rejects.
// A rule set can remove rules as well as add them, so both need the same sets.
func atLeastAsStrict(a, b *pb.Waf) bool {
	if !blocks(a) || !blocks(b) {
		return !blocks(b)
	}
	return WAFCluster(a) == WAFCluster(b) && max(1, a.GetParanoia()) >= b.GetParanoia() &&
		threshold(a) <= threshold(b) && rules.BodyLimit(a) <= rules.BodyLimit(b) &&
		(a.GetOnError() != pb.OnError_ON_ERROR_ALLOW || b.GetOnError() == pb.OnError_ON_ERROR_ALLOW && wafTimeout(a) >= wafTimeout(b)) &&
		len(without(b.GetRules(), a.GetRules(), sameMessage)) == 0 && slices.Equal(a.GetRuleSets(), b.GetRuleSets()) &&
		len(without(a.GetExceptions(), b.GetExceptions(), sameMessage))+len(without(methodsOf(a), methodsOf(b), equal)) == 0
}

// stricter returns a waf policy that rejects what either of two rejects: that of a route, which
// may be nil, and that of the namespace that owns the service. The owner chooses the firewall and
// its rule sets.
func stricter(route, owner *pb.Waf) *pb.Waf {
	switch {
	case route != nil && atLeastAsStrict(route, owner):
		return route
	case !blocks(route):
		return owner
	}
	out := proto.CloneOf(route)
	out.Service, out.Paranoia = owner.GetService(), max(route.GetParanoia(), owner.GetParanoia())
	out.Threshold = min(threshold(route), threshold(owner))
	out.MaxBody = uint32(min(rules.BodyLimit(route), rules.BodyLimit(owner)))
	out.Rules = append(out.Rules, without(owner.GetRules(), route.GetRules(), sameMessage)...)
	out.RuleSets = owner.GetRuleSets()
	out.Exceptions = common(route.GetExceptions(), owner.GetExceptions(), sameMessage)
	if out.Methods = common(methodsOf(route), methodsOf(owner), equal); len(out.Methods) == 0 {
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

func methodsOf(p *pb.Waf) []string {
	if len(p.GetMethods()) == 0 {
		return rules.Methods
	}
	return p.GetMethods()
}

// without returns the elements of a that b lacks.
func without[T any](a, b []T, same func(T, T) bool) []T {
	return slices.DeleteFunc(slices.Clone(a), func(x T) bool {
		return slices.ContainsFunc(b, func(y T) bool { return same(x, y) })
	})
}

// common returns the elements of a that b has too.
func common[T any](a, b []T, same func(T, T) bool) []T { return without(a, without(a, b, same), same) }
