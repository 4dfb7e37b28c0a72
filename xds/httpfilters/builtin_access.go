package httpfilters

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// builtinAccess returns the access policies for the built-in proxy, or nil if there are none.
func builtinAccess(p ir.Policies) *pb.BuiltinAccess {
	levels := p.AccessLevels()
	if len(levels) == 0 {
		return nil
	}
	out := &pb.BuiltinAccess{}
	verifiedBy := map[string]uint32{} // positions, by the keys of an identity
	nearest, trusted := identities(p, levels)
	for n, level := range levels {
		l := &pb.BuiltinAccessLevel{
			Position: uint32(slices.Index(p.Access.GetLevels(), level)), Remove: staleHeaders(level, n), LiteralPaths: level.GetLiteralPaths(),
			Deny: builtinAccessRules(level.GetDeny(), identity{}), Restricted: len(level.GetAllow()) > 0, Allow: builtinAccessRules(level.GetAllow(), trusted[n]),
		}
		if policy.TakesClaims(level) {
			verifiedBy[nearest[n].claims] = l.GetPosition()
		}
		if policy.TakesConsumers(level) {
			verifiedBy[nearest[n].consumer] = l.GetPosition()
		}
		l.ClaimsFrom, l.ConsumerFrom = verifiedBy[trusted[n].claims], verifiedBy[trusted[n].consumer]
		if policy.TakesClaims(level) || policy.TakesConsumers(level) {
			l.Credentials = authCheck(level, slices.Concat(levels[n+1:], p.Destination.GetLevels()))
			l.KeysCluster = envoyconf.EnvoyName(p.KeysCluster(level))
		}
		if x := level.GetExternal(); x != nil {
			l.External = builtinExternal(x, p.ExternalCluster(level), nearest[n].headersBeyond(trusted[n]))
		}
		fetchesKeys := level.GetJwt() != nil && !policy.ProxyVerifies(level.GetJwt())
		if level.GetExternal().GetOrigin() != "" || fetchesKeys && level.GetConsumerNamespace() != "" {
			l.Owner = level.GetTenant() + "/" + level.GetNamespace()
		}
		out.Levels = append(out.Levels, l)
	}
	return out
}

func builtinAccessRules(rules []*pb.AccessRule, id identity) (all []*pb.BuiltinAccessRule) {
	for _, r := range rules {
		if !id.canMatch(r) {
			continue
		}
		out := &pb.BuiltinAccessRule{Methods: r.GetMethods(), Plans: r.GetPlans()}
		for _, path := range r.GetPaths() {
			out.Paths = append(out.Paths, ir.PathForms(path)...)
		}
		for _, client := range r.GetClients() {
			out.Clients = append(out.Clients, ruleNetwork(client).String())
		}
		for _, name := range r.GetConsumers() {
			out.Consumers = append(out.Consumers, id.consumersOf+name)
		}
		envoyconf.EachSorted(r.GetClaims(), func(name, value string) {
			claim := &pb.BuiltinAccessRule_Claim{Value: value}
			for _, names := range claimPaths(name) {
				claim.Readings = append(claim.Readings, &pb.BuiltinAccessRule_Reading{Names: names})
			}
			out.Claims = append(out.Claims, claim)
		})
		all = append(all, out)
	}
	return all
}

func builtinExternal(x *pb.ExternalAuthorization, cluster string, untrusted []string) *pb.BuiltinExternalAuthorization {
	credentials, forged := takenHeaders(x)
	if x.GetDropCredentials() { // a proxy that does not know the field removes them before the check
		forged = append(forged, credentials...)
	}
	settings := proto.CloneOf(x)
	settings.Send, settings.LoginUrl = append(sentHeaders(x), "authorization"), ir.LocationTemplate(x.GetLoginUrl())
	return &pb.BuiltinExternalAuthorization{Settings: settings, Cluster: envoyconf.EnvoyName(cluster), Remove: append(forged, untrusted...)}
}
