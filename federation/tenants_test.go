package federation

import (
	"context"
	"slices"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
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

func TestTenants_AnUnlinkedOneHasNoAccess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 20*time.Millisecond)
		defer w.close()
		a, b, _ := w.three()
		w.converge(15 * time.Second)
		home := &Federation{here: a.fed().here, peers: a.fed().peers, cfg: Config{
			Forward:      func(context.Context, *ForwardedCall) ([]byte, error) { return nil, nil },
			CopyOutdated: func([16]byte, uint32, *pb.Secret) bool { return true },
		}}
		for tenant, linked := range map[[16]byte]bool{b.id: true, {0xee}: false} {
			call, err := local.Encode(&pb.ForwardedCall{Tenant: tenant[:]})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := home.answerForward(t.Context(), b.id, call); linked != (err == nil) || linked == fault.Is(err, fault.Denied) {
				t.Errorf("a call for tenant %x: %v", tenant, err)
			}
			if got, err := home.answerSecretCopy(b.id, tenant[:]); err != nil || linked != slices.Equal(got, copyOutdated) {
				t.Errorf("a question for tenant %x: %v, %v", tenant, got, err)
			}
		}
	})
}
