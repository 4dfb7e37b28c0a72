package resources

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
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
