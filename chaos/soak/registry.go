package soak

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnstest"
	"codeberg.org/miekg/dns/dnsutil"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/load"
	"supercluster/client"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// addRegistryProbes starts two instances of the services web and echo in each region, and adds the clients that look them up.
func (r *run) addRegistryProbes(ctx context.Context) error {
	for _, region := range r.regions {
		for i := range 2 {
			if err := region.startBackend(ctx, fmt.Sprintf("%s-%d", region.Name, i+1)); err != nil {
				return err
			}
		}
		u := region.users[0]
		r.add("lookups", region.Name, 500*time.Millisecond, func(ctx context.Context, _ int) error {
			service, err := u.Lookup(ctx, "web")
			return expect(len(service.Endpoints) > 0, true, err)
		})
		r.add("DNS", region.Name, 500*time.Millisecond, func(ctx context.Context, n int) error {
			name := []string{"web.service.sc.internal.", "web.service.consul.", "web.service." + region.next().Name + ".sc.internal."}[n%3]
			var err error
			for i := range region.Nodes { // a resolver tries each of its servers
				if err = resolve(ctx, region.Listen[(n+i)%len(region.Nodes)]["dns"], name); err == nil {
					break
				}
			}
			return err
		})
		r.add("Consul catalog", region.Name, time.Second, func(ctx context.Context, _ int) error {
			got, err := u.fetch(ctx, "http", http.MethodGet, "/v1/health/service/web?passing&stale", "")
			return got.has(err, `"Service"`)
		})
		r.add("heartbeats", region.Name, 2*time.Second, func(ctx context.Context, _ int) error {
			instance := &pb.Instance{Service: "worker", Id: region.Name, Address: "127.0.0.1", Port: r.idlePort}
			registration, err := region.users[1].Register(ctx, instance, client.TTL(5*time.Second), client.Drain(0))
			if err != nil {
				return err
			}
			return errors.Join(wait.Sleep(ctx, time.Second), registration.Close(ctx))
		})
		if err := errors.Join(r.addHealthCheck(ctx, region), r.addDiscovery(ctx, region)); err != nil {
			return err
		}
	}
	return nil
}

// has returns err, or else an error unless the status is 200 and the body contains a text.
func (r response) has(err error, text string) error {
	if err = r.is(err, http.StatusOK); err == nil && !strings.Contains(string(r.body), text) {
		return fmt.Errorf("the response lacks %s: %.200s", text, r.body)
	}
	return err
}

func (r *region) startBackend(ctx context.Context, id string) error {
	addresses, err := freeAddresses(2)
	if err != nil {
		return err
	}
	w := r.world
	p, err := w.launch(&program{launch: func() (*procs.Process, error) { return load.StartBackend(w.fleet.Group, addresses[0], addresses[1]) }})
	if err != nil {
		return err
	}
	w.backends = append(w.backends, p)
	return apply(ctx, r.admin,
		instanceDocument("web", id, addresses[0], "checks: [{type: http, path: /healthz}]"),
		instanceDocument("echo", id, addresses[1], "checks: [{type: tcp}]"))
}

func instanceDocument(service, id, address, more string) string {
	return fmt.Sprintf("{kind: instance, service: %s, id: %s, address: 127.0.0.1, port: %s, %s}", service, id, portOf(address), more)
}

func resolve(ctx context.Context, server, name string) error {
	client := dns.Client{Transport: &dns.Transport{Dialer: new(net.Dialer), ReadTimeout: time.Second}}
	answer, _, err := client.Exchange(ctx, dns.NewMsg(name, dns.TypeA), "udp", server)
	if err == nil && len(answer.Answer) == 0 {
		return fmt.Errorf("%s has no address: %s", name, dns.RcodeToString[answer.Rcode])
	}
	return err
}

// hasInstance reports whether a service has an instance of this region that matches.
func (r *region) hasInstance(ctx context.Context, service string, match func(*pb.Instance) bool) (bool, error) {
	list, err := pb.NewRegistryServiceClient(r.users[0]).ListInstances(ctx, &pb.ListInstancesRequest{Service: service})
	return slices.ContainsFunc(list.GetInstances(), match), err
}

// addHealthCheck makes an instance fail and recover in turn, and waits until its health follows.
func (r *run) addHealthCheck(ctx context.Context, region *region) error {
	var failing atomic.Bool
	address, err := r.serve(ctx, func(w http.ResponseWriter, _ *http.Request) {
		if failing.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	if err != nil {
		return err
	}
	service := "flapping-" + region.Name
	r.add("health checks", region.Name, 3*time.Second, func(ctx context.Context, _ int) error {
		want := pb.Health_HEALTH_PASSING
		if failing.Store(!failing.Load()); failing.Load() {
			want = pb.Health_HEALTH_CRITICAL
		}
		return becomes(ctx, true, func() (bool, error) {
			return region.hasInstance(ctx, service, func(i *pb.Instance) bool { return i.GetHealth() == want })
		})
	}).timeout = 2 * requestTimeout
	return apply(ctx, region.admin, instanceDocument(service, "only", address, "checks: [{type: http, path: /, interval: 1s, fall: 1}]"))
}

// addDiscovery changes one of the addresses of a name in a DNS server, and waits until a discovery provider has imported it.
// Nothing connects to these addresses.
func (r *run) addDiscovery(ctx context.Context, region *region) error {
	addresses, err := freeAddresses(1)
	if err != nil {
		return err
	}
	var last atomic.Uint32
	last.Store(10)
	handler := func(_ context.Context, w dns.ResponseWriter, query *dns.Msg) {
		reply := dnsutil.SetReply(new(dns.Msg), query)
		for _, host := range []uint32{1, 2, 3, 4, last.Load()} {
			if name, kind := dnsutil.Question(query); kind == dns.TypeA {
				reply.Answer = append(reply.Answer, dnstest.New(fmt.Sprintf("%s 0 A 127.0.0.%d", name, host)))
			}
		}
		_, _ = reply.WriteTo(w) // the provider asks again
	}
	stop, _, err := dnstest.UDPServer(addresses[0], func(s *dns.Server) { s.Handler = dns.HandlerFunc(handler) })
	if err != nil {
		return err
	}
	r.onClose(stop)
	service := "legacy-" + region.Name
	r.add("discovery", region.Name, 3*time.Second, func(ctx context.Context, _ int) error {
		last.Store(10 + (last.Load()+1)%200)
		want := fmt.Sprint("127.0.0.", last.Load())
		return becomes(ctx, true, func() (bool, error) {
			return region.hasInstance(ctx, service, func(i *pb.Instance) bool { return i.GetAddress() == want })
		})
	}).timeout = 2 * requestTimeout
	return apply(ctx, region.admin, fmt.Sprintf("{kind: discovery, name: %s, dns: {servers: ['%s'], interval: 1s, names: [{name: legacy.test, service: %s, port: %d}]}}",
		region.Name, addresses[0], service, r.idlePort))
}

// addAgent starts an agent in dc2 that renders a template and replaces Consul's agent.
func (r *run) addAgent() error {
	region := r.regions[1]
	addresses, err := freeAddresses(2)
	if err != nil {
		return err
	}
	if err := errors.Join(
		r.write("app.tmpl", `{{ keyOrDefault "dc2/rendered" "0" }}`),
		r.write("local.json", fmt.Sprintf(`{"service": {"name": "local", "port": %d}}`, r.idlePort)),
	); err != nil {
		return err
	}
	r.add("agent templates", region.Name, 2*time.Second, func(ctx context.Context, n int) error {
		if err := region.users[0].putText(ctx, "dc2/rendered", fmt.Sprint(n)); err != nil {
			return err
		}
		return becomes(ctx, fmt.Sprint(n), func() (string, error) {
			text, err := os.ReadFile(r.path("app.conf"))
			return string(text), err
		})
	})
	r.add("Consul agent", region.Name, time.Second, func(ctx context.Context, _ int) error {
		got, err := r.fetch(ctx, http.MethodGet, "http://"+addresses[0]+"/v1/health/service/local?passing", "")
		return errors.Join(got.has(err, `"Service"`), resolve(ctx, addresses[1], "web.service.consul."))
	})
	return r.launchSteady("agent", "", append(region.flags("dc2.token"), "agent", "--template", r.path("app.tmpl")+":"+r.path("app.conf"),
		"--node", "host-1", "--advertise", "127.0.0.1", "--config-file", r.path("local.json"), "--data-dir", r.path("agent"),
		"--http", addresses[0], "--dns", addresses[1], "--default-token-file", r.path("dc2.token"))...)
}
