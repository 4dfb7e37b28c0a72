package httpfilters

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/ir"
)

// A tenant's policies do not change whom the limits of a shared gateway count.
func TestCountedIdentity(t *testing.T) {
	p := ir.Policies{Proxies: "ops", Access: &pb.AccessLevels{Levels: []*pb.Access{
		{Tenant: "acme", ApiKey: &pb.ApiKey{}, Jwt: &pb.Jwt{Jwks: "{}"}},
		{Tenant: "ops", ApiKey: &pb.ApiKey{}, Login: &pb.Login{}},
		{Tenant: "acme", Basic: &pb.BasicAuth{}, Login: &pb.Login{}},
	}}}
	for tenant, want := range map[string]identity{
		"ops":  {claimsIn: authMetadata, claims: "claims", consumer: "consumer", plan: "plan"},
		"acme": {claimsIn: jwtMetadata, claims: "claims-1", consumer: "consumer-1", plan: "plan-1"},
	} {
		if got := countedIdentity(p, tenant); got != want {
			t.Errorf("%s: %+v, want %+v", tenant, got, want)
		}
	}
}

// The namespace of a route does not choose whom the limits of another namespace count.
func TestCountedBy_TheOwnersIdentity(t *testing.T) {
	all := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}
	p := ir.Policies{Owner: registry.NamespaceOf("acme", "pay"), Access: &pb.AccessLevels{Levels: []*pb.Access{
		{Tenant: "acme", Namespace: "x", Target: all, ApiKey: &pb.ApiKey{}, Login: &pb.Login{}},
		{Tenant: "acme", Namespace: "pay", Target: all, ApiKey: &pb.ApiKey{}, Login: &pb.Login{}},
	}}}
	for namespace, want := range map[string]string{"x": "claims consumer", "pay": "claims-1 consumer-1"} {
		if got := countedBy(p, &pb.Limit{Tenant: "acme", Namespace: namespace, Target: all}); got.claims+" "+got.consumer != want {
			t.Errorf("%s: %+v, want %s", namespace, got, want)
		}
	}
}
