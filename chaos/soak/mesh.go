package soak

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// addMesh starts sidecars of both engines, which all require mutual TLS. Each engine has a sidecar of the caller front, one of a service
// in dc1, and one of a service in dc2 behind a mesh gateway. Both callers call all four services.
func (r *run) addMesh(ctx context.Context) error {
	dc1, dc2 := r.regions[0], r.regions[1]
	a, err := freeAddresses(7)
	if err != nil {
		return err
	}
	app, err := r.serve(ctx, func(w http.ResponseWriter, request *http.Request) {
		w.Header().Set("X-Caller", request.Header.Get("X-Forwarded-Client-Cert"))
	})
	if err != nil {
		return err
	}
	for _, service := range []string{"db", "cache", "stock", "prices"} {
		strict := fmt.Sprintf("{kind: mesh, name: %s, target: {kind: service, name: %[1]s}, mtls: strict, default_action: deny}", service)
		if err := apply(ctx, dc1.admin, strict, intentionDocument(service, "allow")); err != nil {
			return err
		}
	}
	if err := errors.Join(
		apply(ctx, dc1.admin,
			instanceDocument("db", "db-1", app, "sidecar_port: "+portOf(a[0])),
			instanceDocument("cache", "cache-1", app, "sidecar_port: "+portOf(a[4]))),
		apply(ctx, dc2.admin,
			instanceDocument("stock", "stock-1", app, "sidecar_port: "+portOf(a[1])),
			instanceDocument("prices", "prices-1", app, "sidecar_port: "+portOf(a[5])),
			instanceDocument("supercluster-mesh-gateway", "mesh-gateway", a[2], "checks: [{type: tcp}]")),
		dc1.startEnvoy(ctx, "db-1", true, "--service", "db", "--instance", "db-1"),
		dc2.startEnvoy(ctx, "stock-1", false, "--service", "stock", "--instance", "stock-1"),
		dc2.startEnvoy(ctx, "mesh-gateway", false, "--mesh-gateway", "--listen", a[2]),
		dc1.startEnvoy(ctx, "front-1", true, "--service", "front", "--listen", a[3]),
		dc1.startBuiltin(ctx, "builtin-cache", true, "--service", "cache", "--instance", "cache-1"),
		dc2.startBuiltin(ctx, "builtin-prices", false, "--service", "prices", "--instance", "prices-1"),
		dc1.startBuiltin(ctx, "builtin-front", true, "--service", "front", "--listen", a[6]),
	); err != nil {
		return err
	}
	callers := map[string]string{"front-1": "http://" + a[3], "builtin-front": "http://" + a[6]}
	for name, front := range callers {
		for _, service := range []string{"stock", "prices"} {
			r.add(byEngine("mutual TLS across regions", name), name+" to "+service, 400*time.Millisecond, func(ctx context.Context, _ int) error {
				got, err := r.get(ctx, front, service, "/")
				return expect(strings.HasSuffix(got.header.Get("X-Caller"), "/service/front"), true, got.is(err, http.StatusOK))
			})
		}
	}
	r.addIntentions("intentions", "db", callers)
	r.addIntentions("built-in intentions", "cache", callers)
	r.add("service graph", "dc1", 3*time.Second, func(ctx context.Context, _ int) error {
		graph, err := pb.NewGraphServiceClient(dc1.admin).GetServiceGraph(ctx, &pb.GetServiceGraphRequest{})
		return expect(len(graph.GetEdges()) > 0, true, err)
	})
	return nil
}

func intentionDocument(service, action string) string {
	return fmt.Sprintf("{kind: intention, name: front-%s, source: front, destination: %[1]s, action: %s}", service, action)
}

// addIntentions allows and denies the calls to a service in turn, and waits until its sidecar treats all callers accordingly.
func (r *run) addIntentions(feature, service string, callers map[string]string) {
	r.add(feature, "dc1", 3*time.Second, func(ctx context.Context, n int) error {
		action, status := []string{"allow", "deny"}[n%2], []int{http.StatusOK, http.StatusForbidden}[n%2]
		if err := apply(ctx, r.regions[0].admin, intentionDocument(service, action)); err != nil {
			return err
		}
		return wait.Poll(ctx, wait.NoTimeout, pollEvery, func() error {
			for name, front := range callers {
				if err := r.wants(status, front, service, "/")(ctx, n); err != nil {
					return fmt.Errorf("through %s: %w", name, err)
				}
			}
			return nil
		})
	})
}
