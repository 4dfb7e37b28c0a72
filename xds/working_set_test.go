package xds

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/ondemand"
	"supercluster/xds/resources"
)

var (
	loaderNames   = ondemand.NamesOf("default")
	sidecarRoutes = resources.RouteName(ir.RoleSidecar, "default")
)

// caller is a sidecar that remembers what it has, as Envoy does.
type caller struct {
	*driver
	versions [resources.Types]map[string]string
}

// newDemandTrial returns the shop with a wildcard route, where a namespace with more than four hosts is large.
func newDemandTrial(t *testing.T) *trial {
	x := newTrial(t)
	x.limits.LargeNamespace = 4
	x.registry.Route(t, "wide", "*.example.org", "/", "api")
	x.publish()
	t.Cleanup(x.close)
	return x
}

// caller connects a sidecar with the key 0 and pairs of metadata.
func (x *trial) caller(pairs ...string) *caller {
	n := envoyClaiming("role=sidecar listen=127.0.0.1:10000")
	for pair := range slices.Chunk(pairs, 2) {
		n.Metadata.Fields[pair[0]] = structpb.NewStringValue(pair[1])
	}
	x.attach = func(c *client) (*audience, error) { c.key = 0; return x.variants.attach(c) }
	c := &caller{driver: x.connectNode(n, true)}
	for t := range c.versions {
		c.versions[t] = map[string]string{}
	}
	x.clients = append(x.clients, c.driver)
	return c
}

// load subscribes to everything, with the versions that the sidecar has, and returns the responses.
func (c *caller) load(asked ...string) []string {
	routes := []string{sidecarRoutes}
	if c.versions[rds][loaderNames.Routes] != "" {
		routes = append(routes, loaderNames.Routes)
	}
	c.send(lds, has(c.versions[lds])) // it comes first while a cluster is warming
	got := c.receive()
	c.send(cds, has(c.versions[cds]))
	c.send(rds, add(routes...), has(c.versions[rds]))
	c.send(vhs, add(append(aliases(asked), "*")...), has(c.versions[vhs]))
	return append(got, c.receive()...)
}

func aliases(hosts []string) (names []string) {
	for _, host := range hosts {
		names = append(names, loaderNames.Routes+"/"+host)
	}
	return names
}

// receive acknowledges all that is due, and returns the responses that are not empty.
func (c *caller) receive() (got []string) {
	for a := c.next(); a != nil; a = c.next() {
		maps.Copy(c.versions[a.typ], a.versions)
		for _, name := range a.removed {
			delete(c.versions[a.typ], name)
		}
		if c.ack(a.typ); len(a.names)+len(a.removed) > 0 {
			got = append(got, a.String())
		}
	}
	return got
}

// startLoader does what Envoy does when it has the listener of the loader.
func (c *caller) startLoader() *caller {
	c.send(rds, add(loaderNames.Routes))
	c.receive()
	return c
}

func (c *caller) call(hosts ...string) {
	c.send(vhs, add(aliases(hosts)...))
	c.receive()
}

// expectDomains checks the first domain of each virtual host.
func (c *caller) expectDomains(want string) {
	c.t.Helper()
	var got []string
	for _, h := range c.hosts {
		got = append(got, h.GetDomains()[0])
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		c.t.Fatalf("the sidecar has the domains %q, want %s", got, want)
	}
}

func (x *trial) declaring(service string) *caller {
	c := x.caller(resources.MetadataUses, service)
	c.load()
	return c.startLoader()
}

const allDomains = "*.example.org api shop.example web"

func TestWorkingSet_OtherSidecarsKeepTheirListener(t *testing.T) {
	x := newDemandTrial(t)
	x.limits.LargeNamespace = 1
	const name = "sidecar.default@127.0.0.1:10000"
	check := func(c *caller, name string, records bool) {
		t.Helper()
		c.send(lds)
		a := c.next()
		l, ok := a.bodies[name].(*listenerv3.Listener)
		var m hcmv3.HttpConnectionManager
		if !ok || l.GetFilterChains()[0].GetFilters()[0].GetTypedConfig().UnmarshalTo(&m) != nil || m.GetAddProxyProtocolConnectionState().GetValue() != records {
			t.Fatalf("got %v; %s records addresses: %v, want %t", a, name, m.GetAddProxyProtocolConnectionState(), records)
		}
		c.ack(lds)
	}
	check(x.caller(resources.MetadataServices, resources.ServicesAuto), name+resources.OnDemandSuffix, true)
	for _, pairs := range [][]string{nil, {resources.MetadataServices, resources.ServicesAll}} { // nil is a released bootstrap
		c := x.caller(pairs...)
		check(c, name, false)
		c.load()
		c.expectDomains(allDomains)
	}
}

func TestWorkingSet_Reconnects(t *testing.T) {
	x := newDemandTrial(t)
	before := x.declaring("web")
	before.call("a.example.org", "unknown")
	again := func(asked ...string) string {
		c := x.caller(resources.MetadataServices, resources.ServicesAuto) // the namespace is small, so only its resources show the mode
		for typ, versions := range before.versions {
			maps.Copy(c.versions[typ], versions)
		}
		return strings.Join(c.load(asked...), ", ")
	}
	if got := again("a.example.org", "unknown"); got != "" {
		t.Errorf("a current sidecar gets %s", got)
	}
	if got, want := again("a.example.org", "b.example.org"), fmt.Sprintf("%s [%s/*.example.org], %[1]s [%[3]s/b.example.org]", vhs, sidecarRoutes, loaderNames.Routes); got != want {
		t.Errorf("one that waits for a name gets %s, want %s", got, want)
	}
}

// The names of a wildcard route need the loader once that route is replaced by the catch-all host.
func TestWorkingSet_NamespaceGrowsBetweenStreams(t *testing.T) {
	x := newDemandTrial(t)
	before := x.caller(resources.MetadataServices, resources.ServicesAuto)
	before.load()
	x.registry.Register(t, "new", 9003)
	x.publish()
	c := x.caller(resources.MetadataServices, resources.ServicesAuto)
	c.versions, c.hosts = before.versions, before.hosts
	c.load()
	c.expectDomains(allDomains)
	c.startLoader().expectDomains("* api shop.example web")
}

// A working set with all hosts of a large namespace would cost much more than the shared sets.
func TestWorkingSet_ReconnectsWithALargeNamespace(t *testing.T) {
	x := newDemandTrial(t)
	x.limits.LargeNamespace = 1
	before := x.caller(resources.MetadataServices, resources.ServicesAll)
	before.load()
	c := x.caller(resources.MetadataServices, resources.ServicesAuto)
	c.versions[cds], c.versions[rds], c.versions[vhs] = before.versions[cds], before.versions[rds], before.versions[vhs]
	if got := c.load(); len(got) != 1 || c.s.base(vhs) != c.s.wildcards[vhs] { // only the listeners
		t.Errorf("the sidecar gets %q, and has %v", got, c.s.describeWorkingSet())
	}
}

func TestWorkingSet_MovesWithACanary(t *testing.T) {
	x := newDemandTrial(t)
	x.registry.Register(t, "filter", 9003)
	x.publish()
	c := x.declaring("web")
	c.call("a.example.org", "late")
	const loaded = "* a.example.org web"
	x.try(1, 0)
	if got, want := c.receive(), fmt.Sprintf("%s [web]", cds); !slices.Contains(got, want) || strings.Contains(fmt.Sprint(got), "-[") {
		t.Errorf("the canary gets %q, want %s and no removal", got, want)
	}
	c.expectDomains(loaded)
	c.call("api")
	x.decide(rolloutRolledBack)
	x.registry.Register(t, "late", 9004)
	x.publish()
	c.receive()
	c.expectDomains("* a.example.org api late web")

	// This candidate needs everything.
	x.registry.Resource(t, `transform {name: "web" target {kind: SERVICE name: "web"} rollout {} lua: %q}`, callingScript)
	x.registry.Decide(t, record.KindTransform, rolloutRuns, 0)
	x.publish()
	x.place()
	c.receive()
	c.expectDomains("*.example.org api filter late shop.example web")
}

const callingScript = `function envoy_on_request(h) h:httpCall("api", {[":method"] = "GET", [":path"] = "/", [":authority"] = "api"}, "", 100) end`

func TestWorkingSet_ScriptsReachEveryService(t *testing.T) {
	x := newDemandTrial(t)
	x.registry.Register(t, "other", 9003)
	x.registry.Resource(t, `transform {name: "web" target {kind: SERVICE name: "web"} lua: %q}`, callingScript)
	x.publish()
	c := x.declaring("other")
	c.expectDomains("* other")
	c.call("web")
	if warnings := fmt.Sprint(c.s.workingSetWarnings()); c.versions[cds]["api"] == "" || !strings.Contains(warnings, "Lua script of the host web") {
		t.Errorf("the sidecar has the clusters %v and the warnings %s", c.versions[cds], warnings)
	}
}

// Each sidecar would otherwise have a private copy of the whole namespace.
func TestWorkingSet_ManyHostsReadThePeer(t *testing.T) {
	x := newDemandTrial(t)
	x.limits.LargeNamespace = 2
	c := x.declaring("web")
	x.registry.Resource(t, `transform {name: "peer" target {kind: NAMESPACE}
		request {headers {add_template {key: "x-peer" value: "${peer_ip}"}}}}`)
	x.publish()
	c.receive()
	if c.expectDomains(allDomains); c.s.base(vhs) != c.s.wildcards[vhs] {
		t.Error("the sidecar does not share the hosts of its group")
	}
}

func TestWorkingSet_FollowsCollectors(t *testing.T) {
	x := newDemandTrial(t)
	c := x.declaring("web")
	x.registry.Telemetry(t, &pb.Telemetry{Name: "all", Target: testxds.Everywhere, Tracing: &pb.Tracing{Service: "api"}})
	x.publish()
	if got := c.receive(); c.versions[cds]["api"] == "" {
		t.Errorf("the sidecar gets %q, without the cluster of its collector", got)
	}
}

func TestWildcardSet_HasAnEntryOfManySets(t *testing.T) {
	p := publication{cache: newCache(), tenant: newTenantResources(envoyClients)}
	p.put(put{typ: resources.Cluster, res: &resources.Resource{Name: "db"}})
	e := p.tenant.tables[resources.Cluster].entries["db"]
	sets := make([]*wildcardSet, 2*fewSets)
	for n := range sets {
		sets[n] = newWildcardSet()
		p.setMember(membership{resources.Cluster, sets[n], "db", true})
	}
	for n, s := range slices.Backward(sets) {
		had := s.has(e)
		if p.setMember(membership{resources.Cluster, s, "db", false}); !had || s.has(e) {
			t.Errorf("set %d has the entry: %t before its removal, %t after", n, had, s.has(e))
		}
	}
}

// A request must outlast the time in which Envoy notices that its server hangs, and then connects to another.
func TestLimits_LoadOutlastsKeepalive(t *testing.T) {
	bootstrap, err := resources.EnvoyBootstrap(resources.EnvoyBootstrapOptions{ID: "a", Servers: []string{"127.0.0.1:1"}, Listen: "127.0.0.1:2"})
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`connection_keepalive:\s+interval: (\S+)\s+timeout: (\S+)`).FindSubmatch(bootstrap)
	if found == nil {
		t.Fatalf("no keepalive in %s", bootstrap)
	}
	interval, _ := time.ParseDuration(string(found[1]))
	timeout, _ := time.ParseDuration(string(found[2]))
	const jitter, reconnect = 1.15, 3 * time.Second
	if load, need := (Limits{}).withDefaults().Load, time.Duration(jitter*float64(interval))+timeout+reconnect; timeout == 0 || load < need {
		t.Errorf("a request waits %s, but Envoy may need %s", load, need)
	}
}
