package httpfilters

import (
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// builtinWAF is wafOf for the built-in proxy, which inspects requests itself.
func builtinWAF(of ir.Policies) *pb.BuiltinWaf {
	p := of.WAF
	if p == nil {
		return nil
	}
	return &pb.BuiltinWaf{
		Rules: judged(p), Tenant: p.GetTenant(), Namespace: p.GetNamespace(), Name: p.GetName(),
		Timeout: wafTimeout(p), AllowOnError: wafAllowsOnError(p),
	}
}
