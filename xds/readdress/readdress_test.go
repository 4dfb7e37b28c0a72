package readdress

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testnode"
	"supercluster/test/testutil/wait"
	"supercluster/xds/addressing"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// failsOnce rejects the first proposal.
type failsOnce struct {
	Region
	failed bool
}

func (f *failsOnce) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	if !f.failed {
		f.failed = true
		return record.Result{}, errors.New("unavailable")
	}
	return f.Region.Propose(ctx, op)
}

func TestTask_SettlesCollisions(t *testing.T) {
	n := testnode.Start(t, region.Config{})
	testnode.Run(t, Task{&failsOnce{Region: n.Region}, n.Views, slog.New(slog.DiscardHandler)}.Run)
	// The three services prefer the same address.
	for _, c := range [][2]string{{"s622844", "249.99.151.253"}, {"s602980", "254.99.151.253"}, {"s3980", "254.99.151.254"}} {
		op, _, err := registry.PutServiceOp(n.Views.View(), &pb.Service{Name: c[0]}, 0, registry.Write{})
		if err == nil {
			_, err = n.Region.Propose(t.Context(), op)
		}
		if err != nil {
			t.Fatal(err)
		}
		wait.For(t, time.Minute, c[0]+" has "+c[1], func() bool {
			v := n.Views.View()
			sv, exists := v.KnownService(registry.ServiceOf("", "", c[0]))
			address, ok := addressing.AddressOf(v, sv)
			return exists && ok && address.IPv4().String() == c[1]
		})
	}
}
