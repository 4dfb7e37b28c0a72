//go:build full

package grpcclients

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

var (
	allLanguages = []string{"grpc-go", "python", "node", "java"}
	// allHosts adds a name that inherits the routes of `*`.
	allHosts = append(slices.Clone(hosts), "api.example", "*")
)

// side is a namespace with its sidecar and its running clients.
type side struct {
	mesh
	relayed string // a bootstrap
	envoy   caller
	running map[string]caller
	last    generated
}

// next generates routes. They are compared for one user, since each stage repeats the calls.
func (s *side) next(seed uint64) {
	s.last = s.generate(seed, allHosts)
	s.last.users = users[1:2]
}

// start starts a client in each language. Those that are not direct use the relay.
func (s *side) start(t *testing.T, direct ...string) map[string]caller {
	all := map[string]caller{}
	for _, language := range allLanguages {
		if slices.Contains(direct, language) {
			all[language] = s.client(t, language)
		} else {
			all[language] = startClient(t, language, s.relayed)
		}
	}
	return all
}

func awaitResult(t *testing.T, callers map[string]caller, call, want string) {
	t.Helper()
	for language, c := range callers {
		wait.For(t, time.Minute, language+" to get "+want+" for "+call, func() bool { return c.shares(call, 4)[want] == 1 })
	}
}

// restart kills the server of startSecure, and starts it with its data.
func (m mesh) restart(group *procs.Group) {
	if err := m.process.Kill(); err != nil {
		m.t.Fatal(err)
	}
	<-m.process.Ended()
	args := slices.DeleteFunc(slices.Clone(m.process.Cmd.Args), func(arg string) bool { return arg == "--bootstrap" })
	p, err := group.Start("restarted", args...)
	if err == nil {
		err = procs.WaitUntil(m.t.Context(), "the server", func(ctx context.Context) bool {
			_, err := pb.NewRegistryServiceClient(m.conn).ListServices(ctx, &pb.ListServicesRequest{})
			return err == nil
		}, p)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

// Two namespaces have the same names with different routes and backends. Python uses TLS itself. Go would too, but in this
// process its certificate watcher outlives the test.
func TestRealGRPCClients_LikeEnvoyAfterARestartWithTLS(t *testing.T) {
	ctx, binary, group := t.Context(), serverBinary(t), newGroup(t)
	dir := issueCertificates(t, binary)
	file := func(name string) string { return filepath.Join(dir, name) }
	m := mesh{
		region: startSecure(ctx, t, group, binary, "", dir), t: t, binary: binary,
		flags:      []string{"--ca", file("ca.pem"), "--cert", file("ops.test.pem"), "--key", file("ops.test.key")},
		proxyFlags: []string{"--proxy-cert", file("client.test.pem"), "--proxy-key", file("client.test.key")},
	}
	m.run("namespace", "create", "staging")
	staging, production := &side{}, &side{}
	sides := []*side{staging, production}
	addJob := func(t *testing.T) {
		m.add(&pb.Instance{Namespace: "staging", Service: "job", Id: "1", Port: backend(t, "staging-job")})
	}
	m.serve("default", "job", "default-job", 100)
	for n, namespace := range []string{"staging", "default"} {
		s := sides[n]
		s.mesh, s.namespace = m, namespace
		s.serveBackends(namespace + "-")
		s.relayed = startRelay(ctx, t, group, binary, namespace,
			"--server", m.address, "--ca", file("ca.pem"), "--cert", file("client.test.pem"), "--key", file("client.test.key"))
		s.next(uint64(100 + n))
		s.envoy = s.sidecar()
	}
	staging.running = staging.start(t, "python")
	// The backend stops with the subtest, since Java keeps calling the last instance for as long as that runs.
	t.Run("a service without a definition leaves", func(t *testing.T) {
		addJob(t)
		awaitResult(t, staging.running, "job /a.B/C", "staging-job")
		m.run("service", "deregister", "job", "1", "-n", "staging")
	})
	awaitResult(t, staging.running, "job /a.B/C", "Unavailable")
	m.requireNoRejections(t)

	streams := m.proxies(ctx, t)
	m.restart(group)
	wait.For(t, time.Minute, "all clients to return", func() bool { return m.proxies(ctx, t) >= streams })
	for _, s := range sides {
		t.Run("new clients in "+s.namespace, func(t *testing.T) {
			fresh := s.start(t, "python")
			awaitResult(t, fresh, "job /a.B/C", "default-job1")
			s.last.check(t, s.envoy, fresh)
			m.requireNoRejections(t)
		})
	}
	for language, c := range staging.running {
		if got := c.shares("job /a.B/C", 4); got["Unavailable"] != 1 {
			t.Errorf("%s has the results %v while the service of its namespace is missing", language, got)
		}
	}
	addJob(t)
	awaitResult(t, staging.running, "job /a.B/C", "staging-job")
	m.requireNoRejections(t)
}

// Both regions have instances of each service, and the clients and the sidecar are in the one that is lost.
func TestRealGRPCClients_LikeEnvoyInALostRegion(t *testing.T) {
	ctx, binary, group := t.Context(), serverBinary(t), newGroup(t)
	own, other, control := startTwoRegions(ctx, t, group, binary)
	s := &side{mesh: mesh{region: own, t: t, binary: binary, namespace: "default"}}
	remote := s.mesh
	remote.region = other
	s.address = "dc1=" + own.address + ",dc2=" + other.address
	s.serveBackends("")
	for id, weight := range map[string]uint32{"web1": 100, "next1": 100, "pair1": 100, "pair2": 300} {
		remote.add(&pb.Instance{Service: id[:len(id)-1], Id: "dc2-" + id, Port: backend(t, "dc2-"+id), Weight: weight})
	}
	s.put(`route {name: "probe" hosts: "probe" service: "web"}`)
	s.next(200)
	s.last.targets = []string{"web", "api.example"}
	s.relayed = startRelay(ctx, t, group, binary, "default", "--server", s.address)
	s.envoy, s.running = s.sidecar(), s.start(t)
	awaitResult(t, map[string]caller{"envoy": s.envoy}, "probe /a.B/C", "web1")
	awaitResult(t, s.running, "probe /a.B/C", "web1")
	s.requireNoRejections(t)

	wait.For(t, 30*time.Second, "dc2 to have the records of dc1", func() bool {
		return other.acceptsGuestsOf(ctx, "dc1") && strings.Contains(remote.run("route", "list", "--level", "local"), "marker")
	})
	control("kill-region")
	awaitResult(t, map[string]caller{"envoy": s.envoy}, "probe /a.B/C", "dc2-web1")
	awaitResult(t, s.running, "probe /a.B/C", "dc2-web1")
	s.last.check(t, s.envoy, s.running)
	remote.requireNoRejections(t)
}

// Routes for `*` do not take the calls to a service, whether or not it has routes of its own.
func TestRealGRPCClients_OlderBootstrapsPassRoutesForAllHosts(t *testing.T) {
	m := startMesh(t)
	m.namespace = "default"
	m.serveBackends("")
	m.serve("staging", "web", "staging", 100)
	m.put(`route {name: "next" hosts: "web" prefix: "/a.Next/" service: "next"}`)
	m.put(`route {name: "bots" hosts: ["web", "*"] match {header_patterns {key: "user-agent" value: ".*bot.*"}} answer {status: 403}}`)
	for _, namespace := range []string{"default", "staging"} {
		m.put(`route {namespace: %q name: "rest" hosts: "*" priority: 9 answer {status: 404}}`, namespace)
		m.put(`route {namespace: %q name: "moved" hosts: "*" priority: 10 prefix: "/a.Moved/" redirect {host: "b.example"}}`, namespace)
	}
	older := func(text string) string { return strings.Replace(text, resources.MetadataNames, "unused", 1) }
	bootstrap := writeBootstrap(t.Context(), t, m.binary, older, "--server", m.address)
	f := feature{calls: map[string]any{"web /a.B/C": "web1", "web /a.Moved/C": "web1", "web /a.Next/C": "next1", "next /a.Moved/C": "next1"}}
	t.Run("envoy", func(t *testing.T) { f.check(t, m.sidecar()) })
	f.calls["web.staging /a.Moved/C"] = "staging1"
	for _, language := range allLanguages {
		t.Run(language, func(t *testing.T) { f.check(t, startClient(t, language, bootstrap)) })
	}
}
