package drain

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

func TestRestrict_WarnsReadersOfSomeServices(t *testing.T) {
	for tenant, want := range map[string]int{"": 0, "shop": 1} {
		report := &pb.DrainReport{}
		Restrict(report, &access.Principal{Role: access.RoleReader, Tenant: tenant})
		if len(report.GetWarnings()) != want {
			t.Errorf("a reader of %q gets %q, want %d warnings", tenant, report.GetWarnings(), want)
		}
	}
}

func TestRestrict_NamesOnlyReadableRoutes(t *testing.T) {
	const named = "a route names the region: edge/pinned"
	for namespace, want := range map[string]string{"": named, "default": "a route names the region"} {
		row := &pb.DrainedService{Tenant: "shop", Namespace: "default", Name: "web", Kept: named}
		reader := &access.Principal{Role: access.RoleReader, Tenant: "shop", Namespace: namespace}
		Restrict(&pb.DrainReport{Services: []*pb.DrainedService{row}}, reader)
		if row.GetKept() != want {
			t.Errorf("a reader of %q gets %q, want %q", namespace, row.GetKept(), want)
		}
	}
}
