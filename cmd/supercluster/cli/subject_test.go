package cli_test

import (
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

func TestParseSubject_ReadsSubjectText(t *testing.T) {
	random := rand.New(rand.NewPCG(38, 1))
	pieces := []string{"a", "/", ":", "token", "/token:", "@", " ", "é", "oidc:"}
	for range 500 {
		claim := ""
		for range 1 + random.IntN(5) {
			claim += pieces[random.IntN(len(pieces))]
		}
		for _, want := range []*pb.Subject{
			{Type: &pb.Subject_Token{Token: "ci"}},
			{Type: &pb.Subject_Oidc{Oidc: &pb.OIDCSubject{Issuer: "token", User: claim}}},
			{Type: &pb.Subject_Oidc{Oidc: &pb.OIDCSubject{Issuer: "corporate", Group: claim}}},
			{Type: &pb.Subject_Kubernetes{Kubernetes: &pb.KubernetesSubject{Cluster: "eu1", Account: claim}}},
			{Type: &pb.Subject_Region{Region: &pb.RegionSubject{Name: "dc2", Caller: claim}}},
			{Type: &pb.Subject_Region{Region: &pb.RegionSubject{Name: "dc2", Group: claim}}},
		} {
			if got, tenant := cli.ParseSubject(cli.SubjectText(want)); !proto.Equal(got, want) || tenant != "" {
				t.Fatalf("%q: got %v in tenant %q, want %v", cli.SubjectText(want), got, tenant, want)
			}
		}
	}
	for _, text := range []string{"", "ci", "token:", "oidc:corporate", "oidc:/a", "user:a/b", "mytoken:ci"} {
		if got, _ := cli.ParseSubject(text); got != nil {
			t.Errorf("%q was read as %v", text, got)
		}
	}
}
