package access

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

func TestForeignIssuers_JudgeAPolicyByItsOwnNamespace(t *testing.T) {
	const listed, other = "https://listed.example", "https://other.example"
	f := &ForeignIssuers{Own: registry.NamespaceOf("acme", "edge"), URLs: []string{listed}}
	calls := func(origin string) *pb.ExternalAuthorization {
		return &pb.ExternalAuthorization{Origin: origin, Path: "/"}
	}
	for _, tt := range []struct {
		policy  *pb.Access
		allowed bool
	}{
		{&pb.Access{Namespace: "edge", External: calls(other)}, true},
		{&pb.Access{Namespace: "shop", External: calls(listed)}, true},
		{&pb.Access{Namespace: "shop", External: calls(other)}, false},
		{&pb.Access{Namespace: "edge", ConsumerNamespace: "shop", Basic: &pb.BasicAuth{}, Jwt: &pb.Jwt{Issuer: other}}, true},
		{&pb.Access{Namespace: "shop", ConsumerNamespace: "edge", Basic: &pb.BasicAuth{}, Jwt: &pb.Jwt{Issuer: other}}, false},
	} {
		tt.policy.Tenant = "acme"
		sent := httpfilters.Builtin(ir.Policies{Access: &pb.AccessLevels{Levels: []*pb.Access{tt.policy}}})
		if err := f.check(sent.GetAccess().GetLevels()[0]); (err == nil) != tt.allowed {
			t.Errorf("%v: got %v", tt.policy, err)
		}
	}
}
