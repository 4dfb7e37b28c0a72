//go:build full

package transparent

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/netns"
)

// hostGuide runs the named blocks of the guide. It starts the commands of the units without systemd.
type hostGuide struct {
	*rig
	page string
}

func (g hostGuide) block(name string) string {
	g.Helper()
	found := regexp.MustCompile("(?s)```\\w+ " + name + "\n(.*?)\n```").FindStringSubmatch(g.page)
	if found == nil {
		g.Fatalf("the guide has no block named %q", name)
	}
	return found[1]
}

// operate runs commands of the guide with a timeout that suits a loaded machine.
func (g *region) operate(script string) {
	g.Helper()
	g.sh(`supercluster() { command supercluster "$@" --timeout 1m; }; %s`, script)
}

// startUnits runs both units on a host, with pairs of texts replaced.
func (g hostGuide) startUnits(h *host, replacements ...string) {
	g.Helper()
	command := func(unit string) string {
		_, rest, _ := strings.Cut(g.block(unit), "ExecStart=/usr/bin/")
		line, _, _ := strings.Cut(rest, "\n")
		return strings.NewReplacer(replacements...).Replace(line)
	}
	h.sh("chown %d *.token; %s", proxyUID, command("redirect"))
	g.awaitReady(h.start(netns.AsUser(proxyUID, strings.Fields(command("sidecar")+" --timeout 1m --engine "+g.engines.others)...)...))
}

// calls starts a resolver on a host, and returns a function for each call in the guide.
func (g hostGuide) calls(h *host) (calls []func() string) {
	h.sh("echo '%s' > dnsmasq.conf; echo nameserver 127.0.0.1 > resolv.conf; echo hosts: dns > nsswitch.conf", g.block("dnsmasq"))
	h.sh("echo max-time = 15 > .curlrc") // so that a call that hangs is repeated
	h.start("dnsmasq", "--no-daemon", "--cache-size=0", "--no-resolv", "--no-hosts", "--conf-file=dnsmasq.conf")
	for line := range strings.SplitSeq(g.block("call"), "\n") {
		calls = append(calls, func() string {
			return h.try("unshare --mount sh -ec 'for f in resolv.conf nsswitch.conf; do mount -n --bind $f /etc/$f; done; %s'", line)
		})
	}
	return calls
}

func TestGuide_LinuxHosts(t *testing.T) { onEachEngine(t, testGuideLinuxHosts) }

func testGuideLinuxHosts(r *rig) {
	t := r.T
	need.Program(t, "apt-get install curl", "curl")
	need.Program(t, "apt-get install dnsmasq-base", "dnsmasq", "/usr/sbin/dnsmasq")
	page, err := os.ReadFile("../../docs/traffic/transparent-proxying.md")
	r.Must(err)
	g := hostGuide{r, string(page)}
	dc1 := r.newRegion("dc1")
	web, api, outside := dc1.newHost(), dc1.newHost(), r.bareHost()
	api.serveHTTP(":8080", "api-1")
	api.serveTCP(":22", "ssh")
	health := api.serveHTTP(":8081", "health")
	outside.serveTCP(":25", "outside")
	r.Must(outside.IP("address add 10.0.0.200/24 dev eth0"))

	dc1.operate(g.block("register"))
	g.startUnits(api)
	g.startUnits(web, "--instance api-1", "", "api", "web")
	calls := g.calls(web)
	allCalls := func(want string) {
		t.Helper()
		for _, call := range calls {
			r.await(want, call)
		}
	}
	allCalls("^api-1 from web$")

	for _, address := range []string{api.at4(8080), api.at6(8080)} {
		r.await("^200 api-1 from nobody$", outside.get(address))
	}
	dc1.operate(g.block("strict"))
	for _, address := range []string{api.at4(8080), api.at6(8080), api.at4(21000)} {
		r.await("^failed", outside.get(address))
	}
	outside.greetedBy("ssh", api, 22)
	dc1.operate(g.block("deny"))
	allCalls("error: 403")
	dc1.operate(g.block("allow"))
	allCalls("^api-1 from web$")

	virtual := dc1.resolve("ip4", "api.virtual.sc.internal")
	r.Must(health.Close())
	g.addSecondRegion(dc1)
	r.await("^api-2 from web$", calls[0])

	r.await("^outside$", web.greeting(outside.at4(25)))
	dc1.operate(g.block("outbound"))
	r.await("^failed", web.greeting(outside.at4(25)))
	r.await("^failed", web.greeting(outside.at6(25)))
	r.await("^outside$", web.greeting("10.0.0.200:25"))
	r.await("^200 api-2 from web$", web.get(virtual+":80"))

	api.sh("%s", g.block("remove"))
	r.await("^200 api-1 from nobody$", outside.get(api.at4(8080)))
}

// addSecondRegion repeats the first steps for the instance api-2 in the region dc2.
func (g hostGuide) addSecondRegion(dc1 *region) {
	dc2 := g.newRegion("dc2")
	dc2.join(dc1)
	g.await("(?i)protocol.*http", func() string { return dc2.try("supercluster get service api -o json") })
	api := dc2.newHost()
	api.serveHTTP(":8080", "api-2")
	api.serveHTTP(":8081", "health")
	own := []string{"api-1", "api-2", "10.0.0.3", api.IP4, dc1.IP4, dc2.IP4, ".token", "-dc2.token"}
	_, register, _ := strings.Cut(g.block("register"), "\n") // the definition is federated
	dc2.operate(strings.NewReplacer(own...).Replace(register))
	g.startUnits(api, own...)
}
