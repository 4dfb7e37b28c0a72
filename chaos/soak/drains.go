package soak

import (
	"context"
	"fmt"
	"net/http"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// drainSamples is how many responses in a row show where a proxy sends its traffic.
const drainSamples = 10

// addDrains drains and undrains dc1 in turn, and waits until the traffic of its proxies has left or returned. An order is repeated until
// it has that effect, so two successes in a row cover both directions. The regions take turns to give a pair of orders.
func (r *run) addDrains(ctx context.Context, proxies map[string]string) error {
	for _, region := range r.regions {
		address, err := r.serve(ctx, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Region", region.Name) })
		if err != nil {
			return err
		}
		if err := apply(ctx, region.admin, instanceDocument("where", region.Name, address, "")); err != nil {
			return err
		}
	}
	dc1, done := r.regions[0], 0
	r.add("drains", dc1.Name, 3*time.Second, func(ctx context.Context, _ int) error {
		caller, order := r.regions[done/2%len(r.regions)], &pb.DrainRegionRequest{Region: dc1.Name, Undrain: done%2 == 1}
		if _, err := pb.NewDrainServiceClient(caller.admin).DrainRegion(ctx, order); err != nil {
			return err
		}
		for name, proxy := range proxies {
			if err := wait.Poll(ctx, wait.NoTimeout, pollEvery, func() error { return r.follows(ctx, proxy, order) }); err != nil {
				return fmt.Errorf("%s does not follow the order {%v} from %s: %w", name, order, caller.Name, err)
			}
		}
		done++
		return nil
	})
	return apply(ctx, dc1.admin, "{kind: route, name: where, hosts: [where.example], service: where}")
}

// follows fails unless other regions serve all requests to a proxy after a drain, and none after an undrain.
func (w *world) follows(ctx context.Context, proxy string, order *pb.DrainRegionRequest) error {
	for range drainSamples {
		got, err := w.get(ctx, proxy, "where.example", "/")
		if err := got.is(err, http.StatusOK); err != nil {
			return err
		}
		if from := got.header.Get("X-Region"); from == "" || (from == order.GetRegion()) != order.GetUndrain() {
			return fmt.Errorf("the response is from region %q", from)
		}
	}
	return nil
}
