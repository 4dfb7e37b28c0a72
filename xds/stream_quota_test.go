package xds

import (
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

func TestStream_CountsTowardTheTenantQuota(t *testing.T) {
	var taken atomic.Bool
	s := start(t, shop(t), func(c *Config) {
		c.OpenProxy = func(tenant string) (func(), error) {
			if taken.Swap(true) {
				return nil, fault.New(fault.Exhausted, "tenant %s is full", tenant)
			}
			return func() { taken.Store(false) }, nil
		}
	})
	conn := testgrpc.Dial(t, s.address)
	first := testxds.OpenDelta(t, conn)
	if err := first.Send(testxds.Hello(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := first.Recv(); err != nil {
		t.Fatal(err)
	}
	if st := refusal(t, conn, testxds.Hello(nil)); st.Code() != codes.ResourceExhausted ||
		!strings.Contains(st.Message(), "tenant default is full") {
		t.Errorf("the second stream ended with %v", st)
	}
	if err := first.CloseSend(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, patience, "the quota is released", func() bool { return !taken.Load() })
}
