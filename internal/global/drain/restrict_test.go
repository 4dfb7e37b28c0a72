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
