//go:build full

package grpcclients

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// startRelay starts `agent xds` on a socket, and returns the bootstrap of a client.
func startRelay(ctx context.Context, t *testing.T, group *procs.Group, binary, namespace string, flags ...string) string {
	t.Helper()
	_, address := runRelay(ctx, t, group, binary, namespace, flags...)
	return writeBootstrap(ctx, t, binary, func(text string) string { return text }, "--relay", address, "-n", namespace)
}

func runRelay(ctx context.Context, t *testing.T, group *procs.Group, binary, namespace string, flags ...string) (*procs.Process, string) {
	t.Helper()
	address := "unix:" + filepath.Join(group.Dir, namespace+".sock")
	p, err := group.Start("relay-"+namespace, append([]string{binary, "agent", "xds", "--listen", address, "-n", namespace}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.Tail())
		}
	})
	if err := procs.WaitUntil(ctx, "the relay", func(context.Context) bool { return strings.Contains(p.Tail(), "started") }, p); err != nil {
		t.Fatal(err)
	}
	return p, address
}

func (r region) awaitClient(ctx context.Context, t *testing.T, limit time.Duration) {
	t.Helper()
	wait.For(t, limit, "the client on "+r.address, func() bool {
		list, _ := pb.NewProxyServiceClient(r.conn).ListProxies(ctx, &pb.ListProxiesRequest{})
		return slices.ContainsFunc(list.GetProxies(), func(p *pb.Proxy) bool { return p.GetId() == "my-client" && p.GetRole() == "grpc" })
	})
}

func (r region) acceptsGuestsOf(ctx context.Context, origin string) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(r.conn).StreamAggregatedResources(ctx)
	if err != nil {
		return false
	}
	metadata, _ := structpb.NewStruct(map[string]any{resources.MetadataRole: "grpc", resources.MetadataFailover: "true"})
	node := &corev3.Node{Id: "probe", Metadata: metadata, Locality: &corev3.Locality{Region: origin}}
	_ = stream.Send(&discoveryv3.DiscoveryRequest{Node: node, TypeUrl: resources.Listener.URL(), ResourceNames: []string{"web"}})
	_, err = stream.Recv()
	return err == nil
}

// issueCertificates returns a directory with the certificates for startSecure.
func issueCertificates(t *testing.T, binary string) string {
	dir := t.TempDir()
	for _, args := range [][]string{
		{"ca"}, {"issue", "n1", "--host", "127.0.0.1"}, {"issue", "ops.test"}, {"issue", "client.test"}, {"issue", "nobody.test"},
	} {
		if out, err := exec.Command(binary, slices.Concat([]string{"tls"}, args, []string{"--out", dir})...).CombinedOutput(); err != nil {
			t.Fatalf("tls %s: %v: %s", args[0], err, out)
		}
	}
	return dir
}

// startTwoRegions starts dc1 and dc2. control runs a subcommand of `dev` for dc1, and any further regions.
func startTwoRegions(ctx context.Context, t *testing.T, group *procs.Group, binary string) (own, other region, control func(...string)) {
	offset, err := procs.FreeDevOffset(2)
	if err != nil {
		t.Fatal(err)
	}
	dev, err := group.Start("dev", binary, "dev", "--regions", "2", "--port-offset", strconv.Itoa(offset))
	if err == nil {
		err = procs.WaitUntil(ctx, "dev", func(context.Context) bool { return strings.Contains(dev.Tail(), "\nready in ") }, dev)
	}
	if err != nil {
		t.Fatal(err)
	}
	at := func(port int) string { return "127.0.0.1:" + strconv.Itoa(port+offset) }
	control = func(args ...string) {
		args = append([]string{"dev", args[0], "--admin", at(8505), "dc1"}, args[1:]...)
		if out, err := exec.CommandContext(ctx, binary, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", args, err, out)
		}
	}
	regions := []region{{address: at(8502)}, {address: at(8512)}}
	for n := range regions {
		conns, err := procs.Dial(regions[n].address, 1)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conns[0].Close() })
		regions[n].conn = conns[0]
	}
	return regions[0], regions[1], control
}

// Every library reaches servers with TLS through the relay, which leaves one that hangs and reads its certificate again.
func TestRealGRPCClients_RelayLeavesAHungServerWithTLS(t *testing.T) {
	binary := serverBinary(t)
	dir := issueCertificates(t, binary)
	each(t, func(t *testing.T, command []string) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		group := newGroup(t)
		cert, key := filepath.Join(group.Dir, "relay.pem"), filepath.Join(group.Dir, "relay.key")
		present := func(name string) {
			for from, to := range map[string]string{name + ".pem": cert, name + ".key": key} {
				_ = os.Remove(to) // the first time, there is none
				if err := os.Symlink(filepath.Join(dir, from), to); err != nil {
					t.Fatal(err)
				}
			}
		}
		present("client.test")
		left, other := startSecure(ctx, t, group, binary, "", dir), startSecure(ctx, t, group, binary, "", dir)
		first := backend(t, "b1")
		left.register(ctx, t, "b1", first)
		other.register(ctx, t, "b1", first)
		bootstrap := startRelay(ctx, t, group, binary, "default",
			"--server", left.address+","+other.address, "--ca", filepath.Join(dir, "ca.pem"), "--cert", cert, "--key", key)
		present("nobody.test")
		w := watch(ctx, t, command, bootstrap)
		w.until("failed", 30*time.Second)
		present("client.test")
		w.until("b1", 30*time.Second)
		if left.proxies(ctx, t) == 0 {
			left, other = other, left
		}
		left.awaitClient(ctx, t, time.Second)

		other.deregister(ctx, t, "b1")
		other.register(ctx, t, "b2", backend(t, "b2"))
		if err := left.process.Pause(); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = left.process.Kill() }()
		w.until("b2", 15*time.Second)
	})
}

// A running client takes its configuration from another region while its own is down, and then returns.
func TestRealGRPCClients_RelayFailsOverBetweenRegions(t *testing.T) {
	binary := serverBinary(t)
	each(t, func(t *testing.T, command []string) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		group := newGroup(t)
		own, other, control := startTwoRegions(ctx, t, group, binary)
		own.register(ctx, t, "b1", backend(t, "b1"))
		w := watch(ctx, t, command, startRelay(ctx, t, group, binary, "default", "--server", "dc1="+own.address+",dc2="+other.address))
		w.until("b1", 30*time.Second)
		own.awaitClient(ctx, t, time.Second)

		wait.For(t, 30*time.Second, "dc2 to have the records of dc1", func() bool { return other.acceptsGuestsOf(ctx, "dc1") })
		control("kill-region")
		other.awaitClient(ctx, t, 15*time.Second)
		other.register(ctx, t, "b2", backend(t, "b2"))
		w.until("b2", time.Minute)

		control("start-region")
		own.awaitClient(ctx, t, 90*time.Second)
		w.until("b1", 30*time.Second)
	})
}

// A refusal that never left the lost region stays until a takeover gives it up. Meanwhile the clients receive endpoints and new targets.
func TestRealGRPCClients_RelayKeepsRefusalsThatAnotherRegionLacks(t *testing.T) {
	ctx, binary, group := t.Context(), serverBinary(t), newGroup(t)
	own, other, control := startTwoRegions(ctx, t, group, binary)
	s := &side{mesh: mesh{region: own, t: t, binary: binary, namespace: "default"}}
	remote := s.mesh
	remote.region = other
	remote.serve("default", "web", "first", 100)
	remote.serve("default", "next", "next", 100)
	servers := []string{"--server", "dc1=" + own.address + ",dc2=" + other.address}
	relay, address := runRelay(ctx, t, group, binary, "default", servers...)
	s.relayed = writeBootstrap(ctx, t, binary, func(text string) string { return text }, "--relay", address)
	clients := s.start(t)
	awaitResult(t, clients, "web /a.Admin/C", "first1")
	wait.For(t, 30*time.Second, "dc2 to have the records of dc1", func() bool { return other.acceptsGuestsOf(ctx, "dc1") })

	control("cut", "dc2")
	s.put(`route {name: "deny" hosts: "web" prefix: "/a.Admin/" answer {status: 403}}`)
	awaitResult(t, clients, "web /a.Admin/C", "PermissionDenied")
	control("kill-region")
	remote.add(&pb.Instance{Service: "web", Id: "second1", Port: backend(t, "second1")})
	remote.run("service", "deregister", "web", "first1")
	awaitResult(t, clients, "web /a.B/C", "second1")
	awaitResult(t, clients, "next /a.B/C", "next1")
	checkRefusal := func() {
		t.Helper()
		for language, c := range clients {
			if got := c.shares("web /a.Admin/C", 4); got["PermissionDenied"] != 1 {
				t.Errorf("%s has lost the refusal: %v", language, got)
			}
		}
	}
	checkRefusal()
	relay.Stop()
	runRelay(ctx, t, group, binary, "default", servers...)
	remote.add(&pb.Instance{Service: "web", Id: "third1", Port: backend(t, "third1")})
	remote.run("service", "deregister", "web", "second1")
	awaitResult(t, clients, "web /a.B/C", "third1")
	checkRefusal()
	remote.run("region", "adopt", "dc1", "--force")
	awaitResult(t, clients, "web /a.Admin/C", "third1")
}

func TestRealGRPCClients_RelayWaitsForTheServers(t *testing.T) {
	ctx, binary, group := t.Context(), serverBinary(t), newGroup(t)
	ports, err := procs.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	address := "127.0.0.1:" + strconv.Itoa(ports[0])
	p, err := group.Start("relay", binary, "agent", "xds", "--listen", "unix:"+filepath.Join(group.Dir, "x.sock"), "--server", address)
	if err == nil {
		err = procs.WaitUntil(ctx, "a remark", func(context.Context) bool { return strings.Contains(p.Tail(), address) }, p)
	}
	if err == nil {
		startDev(ctx, t, group, binary, address)
		err = procs.WaitUntil(ctx, "the relay", func(context.Context) bool { return strings.Contains(p.Tail(), "started") }, p)
	}
	if err != nil {
		t.Fatal(err)
	}
}
