package soak

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/xds"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/clients/raw"
	"supercluster/chaos/load"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

const shopHost = "shop.example"

// trafficDocuments are the routes and policies that stay the same during a run.
var trafficDocuments = []string{
	"{kind: route, name: shop, hosts: [shop.example], service: web}",
	"{kind: resilience, name: web, target: {kind: service, name: web}, retry: {on: [unavailable]}}",
	"{kind: route, name: limited, hosts: [shop.example], match: {prefix: /limited}, service: web}",
	"{kind: limit, name: limited, target: {kind: route, name: limited}, scope: global, timeout: 2s, rates: [{requests: 1, per: 24h}]}",
	"{kind: route, name: private, hosts: [shop.example], match: {prefix: /private}, service: web}",
	"{kind: access, name: private, target: {kind: route, name: private}, api_key: {}}",
	"{kind: route, name: guarded, hosts: [shop.example], match: {prefix: /guarded}, service: web}",
	"{kind: waf, name: guarded, target: {kind: route, name: guarded}}",
	"{kind: route, name: canary, hosts: [shop.example], match: {prefix: /canary}, service: web}",
	"{kind: transform, name: canary, target: {kind: route, name: canary}, response: {headers: {set: {x-version: '0'}}}}",
}

// proxyToken creates a token, and writes it to the file ID.token. It has the roles, unless the proxy's flags name a service.
func (r *region) proxyToken(ctx context.Context, id, roles string, flags []string) error {
	grant := "roles: [" + roles + "]"
	if i := slices.Index(flags, "--service"); i >= 0 {
		grant = "namespaces: [default], services: [" + flags[i+1] + "]"
	}
	token, err := pb.NewRBACServiceClient(r.admin).CreateToken(ctx, &pb.CreateTokenRequest{Tenant: tenantNames[0], Name: id})
	if err != nil {
		return err
	}
	binding := fmt.Sprintf("{kind: binding, tenant: default, name: %s, %s, subjects: [{token: %[1]s}]}", id, grant)
	return errors.Join(r.world.write(id+".token", token.GetSecret()), apply(ctx, r.admin, binding))
}

// startEnvoy starts Envoy with a generated bootstrap and a token of its own.
func (r *region) startEnvoy(ctx context.Context, id string, steady bool, flags ...string) error {
	w := r.world
	if err := r.proxyToken(ctx, id, "proxy", flags); err != nil {
		return err
	}
	path := w.path(id + ".yaml")
	if _, err := r.command(ctx, append([]string{"proxy", "bootstrap", id, "--out", path, "--proxy-token-file", w.path(id + ".token")}, flags...)...); err != nil {
		return err
	}
	bootstrap, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return w.launchProxy(&program{steady: steady, launch: func() (*procs.Process, error) {
		return procs.StartEnvoy(w.fleet.Group, id, w.envoy, bootstrap)
	}})
}

// startBuiltin starts the built-in proxy. It has a data directory, from which it restarts if no server responds.
func (r *region) startBuiltin(ctx context.Context, id string, steady bool, flags ...string) error {
	w := r.world
	admin, err := freeAddresses(1)
	if err := errors.Join(err, r.proxyToken(ctx, id, "proxy, authenticator", flags)); err != nil {
		return err
	}
	args := []string{w.binary, "proxy", "run", id, "--engine", "builtin", "--admin", admin[0], "--data-dir", w.path(id)}
	return w.launchProxy(&program{steady: steady, admin: admin[0], launch: func() (*procs.Process, error) {
		return w.fleet.Group.Start(id, slices.Concat(args, flags, r.flags(id+".token"))...)
	}})
}

// launchProxy starts a proxy, which faults may kill unless it is steady.
func (w *world) launchProxy(p *program) error {
	_, err := w.launch(p)
	if err == nil && !p.steady {
		w.proxies = append(w.proxies, p)
	}
	return err
}

// get sends a request for a host to a proxy.
func (w *world) get(ctx context.Context, proxy, host, path string, headers ...string) (response, error) {
	return w.fetch(ctx, http.MethodGet, proxy+path, "", append(headers, "Host", host)...)
}

// wants returns a request that succeeds if a proxy responds with a status.
func (w *world) wants(status int, proxy, host, path string, headers ...string) func(context.Context, int) error {
	return func(ctx context.Context, _ int) error {
		got, err := w.get(ctx, proxy, host, path, headers...)
		return got.is(err, status)
	}
}

// inTurn returns a request that alternates between two requests.
func inTurn(even, odd func(context.Context, int) error) func(context.Context, int) error {
	return func(ctx context.Context, n int) error {
		if n%2 == 0 {
			return even(ctx, n)
		}
		return odd(ctx, n)
	}
}

// gatewayDocument returns an HTTPS gateway for the proxy with the same name.
func gatewayDocument(name, address string) string {
	return fmt.Sprintf("{kind: gateway, name: %s, proxies: ['default/token:%[1]s'],"+
		" listeners: [{name: https, address: 127.0.0.1, port: %s, protocol: https, certificates: [{certificate: shop}]}]}", name, portOf(address))
}

// addTraffic starts an HTTPS gateway and an edge proxy of each engine in dc1, with the firewall and the authenticator that Envoy calls,
// and an edge proxy in dc2.
func (r *run) addTraffic(ctx context.Context) error {
	dc1 := r.regions[0]
	a, err := freeAddresses(9)
	if err != nil {
		return err
	}
	chain, chainErr := os.ReadFile(r.path("node.pem"))
	key, keyErr := os.ReadFile(r.path("node.key"))
	if err := errors.Join(chainErr, keyErr, apply(ctx, dc1.admin, append(slices.Clone(trafficDocuments),
		fmt.Sprintf("{kind: certificate, name: shop, chain: %q, key: %q}", chain, key),
		gatewayDocument("gateway", a[0]), gatewayDocument("builtin-gateway", a[7]),
	)...)); err != nil {
		return err
	}
	apiKey, err := dc1.command(ctx, "consumer", "key", "add", "alice")
	if err := errors.Join(err,
		dc1.startEnvoy(ctx, "gateway", true, "--gateway", "gateway"),
		dc1.startEnvoy(ctx, "edge-dc1", false, "--listen", a[1]),
		r.regions[1].startEnvoy(ctx, "edge-dc2", false, "--listen", a[2]),
		dc1.startBuiltin(ctx, "builtin-gateway", true, "--gateway", "builtin-gateway"),
		dc1.startBuiltin(ctx, "builtin-edge", false, "--listen", a[8]),
		r.launchSteady("waf", "http://"+a[4]+"/metrics", append(dc1.flags("dc1.token"), "waf", "--listen", a[3], "--metrics", a[4])...),
		r.launchSteady("auth", "http://"+a[6]+"/metrics", append(dc1.flags("dc1.token"), "auth", "--listen", a[5], "--metrics", a[6])...),
	); err != nil {
		return err
	}
	local := map[string]string{"gateway": "https://" + a[0], "edge-dc1": "http://" + a[1], "builtin-gateway": "https://" + a[7], "builtin-edge": "http://" + a[8]}
	for name, proxy := range local {
		r.addRoutes(name, proxy)
	}
	r.addRoutes("edge-dc2", "http://"+a[2])
	for _, name := range []string{"gateway", "builtin-gateway", "builtin-edge"} {
		r.addPolicies(name, local[name], apiKey)
	}
	r.addRollouts(slices.Collect(maps.Values(local))...)
	return errors.Join(r.addDrains(ctx, local), r.addProxyless(ctx))
}

// byEngine returns the name under which a feature of a proxy is reported, so that one engine does not hide the failures of the other.
func byEngine(feature, proxyName string) string {
	if strings.HasPrefix(proxyName, "builtin-") {
		return "built-in " + feature
	}
	return feature
}

// addPolicies sends requests that the policies of a proxy must admit or reject.
func (r *run) addPolicies(name, proxy, apiKey string) {
	r.add(byEngine("global rate limits", name), name, time.Second, r.wants(http.StatusTooManyRequests, proxy, shopHost, "/limited"))
	r.add(byEngine("API keys", name), name, 500*time.Millisecond, inTurn(
		r.wants(http.StatusOK, proxy, shopHost, "/private", "X-Api-Key", apiKey),
		r.wants(http.StatusUnauthorized, proxy, shopHost, "/private", "X-Api-Key", "wrong")))
	r.add(byEngine("firewall", name), name, 500*time.Millisecond, inTurn(
		r.wants(http.StatusOK, proxy, shopHost, "/guarded?name=ann"),
		r.wants(http.StatusForbidden, proxy, shopHost, "/guarded?name="+url.QueryEscape("' OR '1'='1"))))
}

// addRoutes sends requests through a proxy. It also changes a route, and waits until the proxy follows it.
func (r *run) addRoutes(name, proxy string) {
	r.add(byEngine("gateway requests", name), name, 200*time.Millisecond, r.wants(http.StatusOK, proxy, shopHost, "/canary"))
	r.add(byEngine("route changes", name), name, 3*time.Second, func(ctx context.Context, n int) error {
		want := fmt.Sprint(load.PathAnswer, n)
		route := fmt.Sprintf("{kind: route, name: %s, hosts: [%[1]s.example], match: {prefix: /x}, service: web, rewrite: {prefix: %s}}", name, want)
		if err := apply(ctx, r.regions[0].users[0], route); err != nil {
			return err
		}
		return becomes(ctx, want, func() (string, error) {
			got, err := r.get(ctx, proxy, name+".example", "/x")
			return string(got.body), err
		})
	})
}

// addRollouts rolls out one version of a policy after another, and waits until it is promoted and all proxies of dc1 have it.
func (r *run) addRollouts(proxies ...string) {
	u := r.regions[0].users[0]
	p := r.add("canary rollouts", "dc1", 5*time.Second, func(ctx context.Context, n int) error {
		if err := apply(ctx, u, fmt.Sprintf("{kind: transform, name: canary, target: {kind: route, name: canary}, response: {headers: {set: {x-version: '%d'}}},"+
			" rollout: {steps: [50], wait: 1s, max_errors: 50, min_requests: 5}}", n)); err != nil {
			return err
		}
		return wait.Poll(ctx, wait.NoTimeout, time.Second, func() error {
			list, err := pb.NewRolloutServiceClient(u).ListRollouts(ctx, &pb.ListRolloutsRequest{})
			if err := expect(len(list.GetRollouts()), 1, err); err != nil {
				return err
			}
			if s := list.GetRollouts()[0]; s.GetState() != pb.RolloutState_ROLLOUT_STATE_PROMOTED {
				return fmt.Errorf("the rollout is in state %v: %s", s.GetState(), s.GetReason())
			}
			for _, proxy := range proxies {
				got, err := r.get(ctx, proxy, shopHost, "/canary")
				if err := expect(got.header.Get("X-Version"), fmt.Sprint(n), err); err != nil {
					return err
				}
			}
			return nil
		})
	})
	p.timeout, p.slow = time.Minute, true
}

// addProxyless calls the service echo with a gRPC client that resolves it over xDS in dc2.
func (r *run) addProxyless(ctx context.Context) error {
	bootstrap, err := r.regions[1].command(ctx, "proxy", "bootstrap", "--grpc", "grpc-client", "--proxy-cert", r.path("edge.pem"), "--proxy-key", r.path("edge.key"))
	if err != nil {
		return err
	}
	resolver, err := xds.NewXDSResolverWithConfigForTesting([]byte(bootstrap))
	if err != nil {
		return err
	}
	conn, err := grpc.NewClient("xds:///echo", grpc.WithResolvers(resolver), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	r.onClose(func() { _ = conn.Close() })
	r.add("proxyless gRPC", "dc2", 200*time.Millisecond, func(ctx context.Context, _ int) error {
		return conn.Invoke(ctx, "/demo.Echo/Who", &[]byte{}, new([]byte), grpc.ForceCodec(raw.Codec{}))
	})
	return nil
}
