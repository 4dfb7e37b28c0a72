package programs

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
)

// source is a real server that a discovery provider follows. Its instance i has the address addressOf(i).
type source interface {
	// url is the address of the server, and spec the fields of a discovery resource that reaches it at an address.
	url() string
	spec(address string) object
	// add registers the healthy instances from 0 to count-1 of each service.
	add(count int, services ...string)
	// setHealth and setZone change the instance 0 of a service.
	setHealth(service string, healthy bool)
	setZone(service, zone string)
	remove(service string)
	stop()
	launch()
	// testFields checks the translation of what only this source has, and leaves nothing behind.
	testFields(d *discovery)
	// testExpiry makes the server reject a watch, or the index of a query.
	testExpiry(d *discovery)
	testCredentials(d *discovery)
}

var sources = []struct {
	name  string
	start func(*session) source
}{{"Kubernetes", startKubernetesSource}, {"Consul", startConsulSource}, {"Etcd", startEtcdSource}}

func addressOf(i int) string { return fmt.Sprintf("10.1.%d.%d", i/250, i%250+1) }

func TestThirdParty_Discovery(t *testing.T) {
	t.Parallel()
	var all []program
	for _, s := range sources {
		all = append(all, program{name: s.name, tenant: strings.ToLower(s.name), test: func(session *session) { testDiscovery(session, s.start(session)) }})
	}
	testPrograms(t, append(all, program{name: "DNS", tenant: "dns", test: testDNSDiscovery})...)
}

func testDiscovery(s *session, from source) {
	from.add(4, "web")
	d := newDiscovery(s, "default")
	d.apply(from.spec(from.url()), object{"guard": object{"allowance": 100}})
	d.awaitHealth("web", 4, 0)
	from.testFields(d)
	from.setHealth("web", false)
	before := d.awaitHealth("web", 3, 1)

	s.loseLeader()
	from.setHealth("web", true)
	d.awaitHealth("web", 4, 0)
	d.checkUntouched(before)

	if !testing.Short() {
		from.stop()
		d.awaitState("failing", "")
		d.awaitHealth("web", 4, 0)
		from.launch()
		from.setHealth("web", false)
		d.awaitHealth("web", 3, 1)
		d.awaitState("following", "")
		d.checkUntouched(before)
		from.testExpiry(newDiscovery(s, "expiry"))
		from.testCredentials(newDiscovery(s, "credentials"))
	}

	from.remove("web")
	d.awaitState("holding", "")
	s.loseLeader() // the next leader's first list is empty
	d.awaitState("holding", "")
	d.await("web", func(all map[string]*pb.Instance) error { return same(len(all), 4) })
	d.cli("", "discovery", "confirm", discoveryName)
	d.awaitHealth("web", 0, 0)
}

// TestThirdParty_DiscoveryScale shows that a change costs one write, and logs its delay. The sources take turns, because
// they share the revision of the region. SUPERCLUSTER_DISCOVERY_ENDPOINTS=10000 runs it at full size.
func TestThirdParty_DiscoveryScale(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: only in the full form")
	}
	endpoints, err := strconv.Atoi(os.Getenv("SUPERCLUSTER_DISCOVERY_ENDPOINTS"))
	if err != nil {
		endpoints = 1000
	}
	testPrograms(t, program{name: "Sources", tenant: "scale", test: func(s *session) {
		for _, kind := range sources {
			s.Run(kind.name, func(t *testing.T) {
				s := newSession(t, s.region, s.tenant, s.outages)
				testScale(newDiscovery(s, strings.ToLower(kind.name)), kind.start(s), endpoints)
			})
		}
	}})
}

// testScale uses more services than the 200 connections that Consul allows a client.
func testScale(d *discovery, from source, endpoints int) {
	services := make([]string, 1000)
	for i := range services {
		services[i] = fmt.Sprint("s", i)
	}
	each := endpoints / len(services)
	from.add(each, services...)
	start := time.Now()
	d.apply(from.spec(from.url()))
	d.awaitStatus(func(status *pb.DiscoveryStatus) error { return same(int(status.GetInstances()), each*len(services)) })
	d.Logf("imported %d endpoints in %v", each*len(services), time.Since(start).Round(time.Millisecond))
	var health, zone []time.Duration
	for i := 50; i < len(services); i += 100 {
		name := services[i]
		health = append(health, d.measure(name, func() { from.setHealth(name, false) }, func(in *pb.Instance) bool {
			return in.GetHealth() == pb.Health_HEALTH_CRITICAL
		}))
		name = services[i+1]
		zone = append(zone, d.measure(name, func() { from.setZone(name, "moved") }, func(in *pb.Instance) bool { return in.GetZone() == "moved" }))
	}
	d.Logf("delays of changes of health: %v", slices.Sorted(slices.Values(health)))
	d.Logf("delays of changes of zone: %v", slices.Sorted(slices.Values(zone)))
	d.awaitStatus(func(status *pb.DiscoveryStatus) error { return same(status.GetErrors(), 0) })
}

// measure returns the time from the start of a change until the instance 0 shows it, which must take one revision.
func (d *discovery) measure(service string, change func(), done func(*pb.Instance) bool) time.Duration {
	ctx := d.ctx()
	_, before, err := d.instances(ctx, service)
	d.Must(err)
	if d.revision != 0 && before != d.revision {
		d.Errorf("the revision rose from %d to %d without a change", d.revision, before)
	}
	start := time.Now()
	for change(); ; time.Sleep(2 * time.Millisecond) {
		all, revision, err := d.instances(ctx, service)
		d.Must(err)
		if done(all[addressOf(0)]) {
			if d.revision = revision; revision != before+1 {
				d.Errorf("one change of %s took %d writes", service, revision-before)
			}
			return time.Since(start).Round(time.Millisecond)
		}
	}
}

const discoveryName = "old"

// discovery is the one discovery resource of a namespace.
type discovery struct {
	*session
	namespace string
	conn      *grpc.ClientConn
	// revision is the one after the last measured change.
	revision uint64
}

func newDiscovery(s *session, namespace string) *discovery {
	nodes := manual.NewBuilderWithScheme("region")
	var state resolver.State
	for _, address := range s.region.native {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address})
	}
	nodes.InitialState(state)
	conn, err := grpc.NewClient("region:///127.0.0.1", grpc.WithResolvers(nodes), grpc.WithTransportCredentials(credentials.NewTLS(s.region.tlsConfig(operator))))
	s.Must(err)
	s.Cleanup(func() { _ = conn.Close() })
	d := &discovery{session: s, namespace: namespace, conn: conn}
	if namespace != "default" {
		d.cli("kind: namespace\nname: "+namespace+"\n", "apply", "-f", "-")
	}
	return d
}

// cli runs a command as the operator, since a tenant's own resources must not reach the loopback interface.
func (d *discovery) cli(input string, args ...string) string {
	d.Helper()
	cmd := d.region.command(d.ctx(), d.region.group.Dir, append([]string{"-t", d.tenant, "-n", d.namespace}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	return d.run(cmd)
}

// apply writes the resource. The key `secret` of its fields is the value of the secret `credential`.
func (d *discovery) apply(fields ...object) {
	d.Helper()
	document := object{"kind": "discovery", "name": discoveryName}
	for _, f := range fields {
		maps.Copy(document, f)
	}
	if secret, ok := document["secret"].(string); ok {
		d.setCredential(secret)
		delete(document, "secret")
	}
	text, err := json.Marshal(document)
	d.Must(err)
	d.cli(string(text), "apply", "-f", "-")
}

// setCredential stores a value with the newline that a file has.
func (d *discovery) setCredential(value string) {
	d.cli(value+"\n", "secret", "put", "credential", "value=-")
}

func (d *discovery) delete() { d.cli("", "delete", "discovery", discoveryName) }

// instances returns the instances of a service by address, and the revision of the region.
func (d *discovery) instances(ctx context.Context, service string) (map[string]*pb.Instance, uint64, error) {
	res, err := pb.NewRegistryServiceClient(d.conn).ListInstances(ctx, &pb.ListInstancesRequest{Tenant: d.tenant, Namespace: d.namespace, Service: service})
	if status.Code(err) == codes.NotFound {
		return nil, 0, nil
	}
	all := map[string]*pb.Instance{}
	for _, in := range res.GetInstances() {
		if all[in.GetAddress()] != nil {
			return nil, 0, fmt.Errorf("%s has two instances at %s", service, in.GetAddress())
		}
		all[in.GetAddress()] = in
	}
	return all, res.GetHeader().GetRevision(), err
}

func (d *discovery) await(service string, condition func(map[string]*pb.Instance) error) (all map[string]*pb.Instance) {
	d.Helper()
	d.eventually("the instances of "+service, func(ctx context.Context) (err error) {
		if all, _, err = d.instances(ctx, service); err == nil {
			err = condition(all)
		}
		if err != nil {
			status, _ := d.status(ctx)
			return fmt.Errorf("%w; the provider has the status %v", err, status)
		}
		return nil
	})
	return all
}

func (d *discovery) awaitHealth(service string, passing, critical int) map[string]*pb.Instance {
	d.Helper()
	return d.await(service, func(all map[string]*pb.Instance) error {
		counts := map[pb.Health]int{}
		for _, in := range all {
			counts[in.GetHealth()]++
		}
		return same([...]int{len(all), counts[pb.Health_HEALTH_PASSING], counts[pb.Health_HEALTH_CRITICAL]}, [...]int{passing + critical, passing, critical})
	})
}

// awaitText waits until the instances of a service have these descriptions, in sorted order.
func (d *discovery) awaitText(service string, want ...string) map[string]*pb.Instance {
	d.Helper()
	return d.await(service, func(all map[string]*pb.Instance) error {
		var got []string
		for _, in := range all {
			got = append(got, fmt.Sprintf("%s:%d %s %s zone=%s weight=%d draining=%t tags=%v ports=%v", in.GetAddress(), in.GetPort(), in.GetId(),
				strings.TrimPrefix(in.GetHealth().String(), "HEALTH_"), in.GetZone(), in.GetWeight(), in.GetDraining(), in.GetTags(), in.GetPorts()))
		}
		slices.Sort(got)
		return same(strings.Join(got, "\n"), strings.Join(want, "\n"))
	})
}

// checkUntouched fails if an instance of `web` other than the first was written again.
func (d *discovery) checkUntouched(before map[string]*pb.Instance) {
	d.Helper()
	for address, in := range d.await("web", func(map[string]*pb.Instance) error { return nil }) {
		if address != addressOf(0) {
			d.Must(same(in.GetMeta().GetModifyRevision(), before[address].GetMeta().GetModifyRevision()))
		}
		d.Must(same(in.GetOrigin().GetDiscovery(), discoveryName))
	}
}

func (d *discovery) status(ctx context.Context) (*pb.DiscoveryStatus, error) {
	res, err := pb.NewDiscoveryProviderServiceClient(d.conn).ListDiscoveryStatus(ctx, &pb.ListDiscoveryStatusRequest{Tenant: d.tenant, Namespace: d.namespace})
	if err != nil {
		return nil, err
	}
	if err := same(len(res.GetProviders()), 1); err != nil {
		return nil, err
	}
	return res.GetProviders()[0], nil
}

func (d *discovery) awaitStatus(condition func(*pb.DiscoveryStatus) error) {
	d.Helper()
	d.eventually("the status of the provider", func(ctx context.Context) error {
		status, err := d.status(ctx)
		if err == nil {
			if err = condition(status); err != nil {
				return fmt.Errorf("%w in %v", err, status)
			}
		}
		return err
	})
}

// awaitState also waits until the error of the provider contains a text.
func (d *discovery) awaitState(state, text string) {
	d.Helper()
	d.awaitStatus(func(status *pb.DiscoveryStatus) error {
		if !strings.Contains(status.GetError(), text) {
			return fmt.Errorf("want the error %q", text)
		}
		return same(status.GetState(), state)
	})
}

func (d *discovery) awaitProblems(count uint32) {
	d.Helper()
	d.awaitStatus(func(status *pb.DiscoveryStatus) error { return same(status.GetProblemCount(), count) })
}
