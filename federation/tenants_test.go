package federation

import (
	"slices"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/testutil/bubble"
	"supercluster/registry"
)

// TestTenants: a peer hears of the tenant that it names and of those that are linked to its own, and of no other.
func TestTenants(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		a, b, _ := w.three()
		w.converge(15 * time.Second)
		for i, name := range []string{"bank", "shop"} {
			op, _, err := registry.CreateTenantOp(&pb.Tenant{Name: name}, [16]byte{0xee, byte(i)}, registry.Write{})
			if err != nil {
				t.Fatal(err)
			}
			b.do(op)
		}
		for name, want := range map[string][]string{"": {"default"}, "none": {"default"}, "shop": {"default", "shop"}} {
			got, err := a.fed().Admin().Tenants(t.Context(), b.id, name)
			if err != nil {
				t.Fatal(err)
			}
			var names []string
			for _, tenant := range got.GetTenants() {
				names = append(names, tenant.GetName())
			}
			if slices.Sort(names); !slices.Equal(names, want) {
				t.Errorf("asked for %q: %q, want %q", name, names, want)
			}
		}
	})
}
