package adoption

import (
	"context"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
)

type countedHandovers struct {
	Secrets
	calls int
}

func (c *countedHandovers) AnswerHandover(context.Context, [16]byte, uint32, *pb.SecretHandover) (*pb.SecretHandoverResult, error) {
	c.calls++
	return &pb.SecretHandoverResult{}, nil
}

func TestAnswerSecrets_RequiresAnOperator(t *testing.T) {
	here, secrets := &local.Region{}, &countedHandovers{}
	a := New(Config{
		Here: here, Peers: peering.New(peering.Config{Here: here}), Secrets: func() Secrets { return secrets },
		TenantOperator: func(_ [16]byte, principal string, tenant uint32) bool { return principal == "ops" && tenant == 7 },
	})
	ask := func(principal string, tenant []byte) error {
		payload, err := local.Encode(&pb.SecretHandover{Tenant: tenant, To: here.Identity.RegionID[:], Principal: principal})
		if err == nil {
			_, err = a.AnswerSecrets(t.Context(), [16]byte{1}, payload, func(_, _ [16]byte) (uint32, error) { return 7, nil })
		}
		return err
	}
	if err := ask("guest", make([]byte, 16)); !fault.Is(err, fault.Denied) {
		t.Errorf("another principal: %v", err)
	}
	if err := ask("ops", nil); !fault.Is(err, fault.Invalid) {
		t.Errorf("no tenant: %v", err)
	}
	if err := ask("ops", make([]byte, 16)); err != nil || secrets.calls != 1 {
		t.Errorf("an operator: %v, after %d calls", err, secrets.calls)
	}
}
