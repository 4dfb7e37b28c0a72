//go:build integration

package client

import (
	"context"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestFailover_SlowServerIsLeftOnlyForAnotherRegion(t *testing.T) {
	for want, second := range []string{"own dc1", "other dc2"} {
		t.Run(second, func(t *testing.T) {
			t.Parallel()
			delay := []time.Duration{3500 * time.Millisecond, time.Hour}[want]
			c := clientOfServers(t, delayedServer(t, "own dc1", delay), delayedServer(t, second, 0))
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if _, err := pb.NewConfigServiceClient(c).GetConfig(ctx, &pb.GetConfigRequest{}); err != nil || c.first(true) != want {
				t.Errorf("server %d answered: %v", c.first(true), err)
			}
		})
	}
}
