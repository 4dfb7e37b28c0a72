package node

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testotlp"
	"supercluster/test/testutil/wait"
)

// TestTrace_AWriteIsOneTraceAcrossRegions: what a client writes in one region is one trace to the views of all. So is a
// write that its home is asked for.
func TestTrace_AWriteIsOneTraceAcrossRegions(t *testing.T) {
	c, url := testotlp.CollectTraces(t)
	t.Run("regions", func(t *testing.T) {
		_, r := startRegions(t, 3, map[string][]string{"otlp-endpoint": {url}})
		ctx := within(t, time.Minute)
		for i := range 2 { // what the first one tells comes with a snapshot perhaps, which has no traces
			h := r[1].putUntil(ctx, t, fmt.Sprint("app/", i), "1", "") // dc1 is its home
			for _, each := range r {
				if _, err := each.get(ctx, fmt.Sprint("app/", i), &pb.ReadOptions{Session: h.GetSessionToken()}); err != nil {
					t.Fatal(err)
				}
			}
		}
		// The first instance can also arrive in a snapshot, and the spans of the last may not have ended at shutdown.
		for i := range 3 {
			web := &pb.Instance{Service: "web", Id: fmt.Sprint("web-", i), Address: "10.0.0.1", Port: uint32(80 + i)}
			if _, err := r[0].registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: web}); err != nil {
				t.Fatal(err)
			}
			for _, other := range r[1:] {
				wait.Until(wait.NoTimeout, 20*time.Millisecond, func() bool {
					answer, err := other.registry.ListInstances(ctx, &pb.ListInstancesRequest{Service: "web"})
					if err != nil && status.Code(err) != codes.NotFound { // until it has come
						t.Fatal(err)
					}
					return len(answer.GetInstances()) > i
				})
			}
		}
	})
	const registry, config = "supercluster.v1.RegistryService/", "supercluster.v1.ConfigService/"
	if !c.Joined("dc1:/"+registry+"RegisterInstance", "dc1:view.publish", "dc2:view.publish", "dc3:view.publish") {
		t.Errorf("no trace goes from the call in one region to the views of all: %q", c.Traces)
	}
	if !c.Joined("dc2:/"+config+"PutConfig", "dc1:view.publish", "dc2:view.publish", "dc3:view.publish") {
		t.Errorf("no trace goes from the call over the home to the views of all: %q", c.Traces)
	}
}
