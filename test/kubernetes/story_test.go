package kubernetes

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	tutorialPage = "docs/getting-started/tutorial.md"
	// failoverLimit is how long requests may fail after the loss of the region that served them. That region is marked
	// as away after 5 s; the rest allows for an overloaded machine.
	failoverLimit = 30 * time.Second
)

var storyRegions = []string{"us", "eu", "ap"}

// story follows the tutorial from a workstation. Its namespace has the machines outside the cluster.
type story struct {
	*rig
	page *page
	ca   *publicCA
	// requests and writes are the load on each region.
	requests, writes map[string]*probe
}

func TestStory(t *testing.T) {
	s := newStory(t)
	s.setUp()
	s.startProbes()
	s.drain()
	lost, adopted, replicated := s.loseAndTakeOver()
	rebuilt := s.rebuild()
	s.page.done()

	s.awaitProbes(storyRegions...)
	for _, region := range storyRegions {
		s.requests[region].stop()
		s.writes[region].stop()
	}
	// Only eu sent requests to the backend in us.
	s.requests["ap"].failedOnlyBetween(lost, lost)
	s.requests["eu"].failedOnlyBetween(lost, lost.Add(failoverLimit))
	s.requests["us"].failedOnlyBetween(lost, rebuilt)
	s.writes["ap"].failedOnlyBetween(lost, adopted)
	s.writes["eu"].failedOnlyBetween(lost, adopted)
	s.writes["us"].failedOnlyBetween(lost, rebuilt)
	s.verifyWrites(replicated, adopted)
	for _, region := range storyRegions {
		s.contains(s.cli(region, "get", "route", "shop-example"), "shop.example")
		s.awaitOutput("✓ peers", func() (string, error) { return s.Exec("", "supercluster", "--context", region, "doctor") })
	}
}

func newStory(t *testing.T) *story {
	deb := os.Getenv("SUPERCLUSTER_TEST_PACKAGE")
	if deb == "" {
		t.Skip("SKIP: it requires a cluster and the package: run `make test-story`")
	}
	s := &story{rig: newRig(t, hostsNamespace)}
	s.own("mesh")
	s.Must(os.Symlink(deb, s.Path("supercluster.deb")))
	text, err := os.ReadFile(filepath.Join(root, tutorialPage))
	s.Must(err)
	s.Write("nginx.conf", string(regexp.MustCompile("(?s)```nginx\n(.*?)```").FindSubmatch(text)[1]))

	s.startMachines()
	s.ca = startPublicCA(s.rig)
	s.Env = append(s.Env, "CURL_CA_BUNDLE="+s.ca.rootFile)
	s.page = s.rig.page(tutorialPage,
		exampleImage, image+","+smallValues,
		// The cluster has no load balancers, and the workstation reaches its Services directly.
		"domain: eu.example.org", "service: {enabled: true, type: ClusterIP}",
		"  service:\n    enabled: true\n    annotations: {external-dns.alpha.kubernetes.io/hostname: $(POD).eu.example.org}\n", "",
		"127.0.0.1:8502", "sc.mesh.svc.cluster.local:8502",
		"consul.example.org:8500", startConsul(s.rig, s.address("web-us")),
		".example.org", hostsDomain,
		"10.2.0.10", s.address("web-eu"), "10.3.0.10", s.address("web-ap"),
		"accept_terms: true", fmt.Sprintf("accept_terms: true, directory: %q, ca: %q", s.ca.directory, s.ca.directoryCA))
	return s
}

// step runs the next block under a heading, once, and requires that its output has each of the texts.
func (s *story) step(heading string, want ...string) {
	s.Helper()
	start := time.Now()
	out, err := s.Exec("", "timeout", fmt.Sprint(patience.Seconds()), "bash", "-euo", "pipefail", "-c", "exec 2>&1\n"+s.page.next(heading))
	s.Must(err)
	s.Logf("%s, %s:\n%s", heading, time.Since(start).Round(time.Second), out)
	for _, text := range want {
		s.contains(out, text)
	}
}

func (s *story) cli(region string, args ...string) string {
	s.Helper()
	return s.must(s.Exec("", append([]string{"supercluster", "--context", region}, args...)...))
}

func (s *story) setUp() {
	const (
		hosts   = "1. Start the regions on hosts"
		cluster = "2. Start the region on Kubernetes"
		join    = "3. Join the regions"
		imports = "4. Import Consul and NGINX"
		https   = "5. Serve HTTPS"
	)
	s.step(hosts)
	s.step(hosts, "leader")
	s.step(cluster)
	s.step(cluster, "sc-2")
	s.step(join)
	s.step(join)
	// All regions are equally far apart here. The tutorial assumes that us is the nearest to eu.
	s.cli("eu", "region", "cost", "set", "ap", "5s")
	s.step(imports, s.address("web-us"))
	s.contains(s.cli("us", "kv", "get", "shop/currency"), "EUR")
	s.step(imports, "100% converted, 0 manual steps")
	s.step(imports, "warning")
	s.step(https)
	s.ca.resolveTo(storyRegions...)
	s.step(https, "hello from us\nhello from eu\nhello from ap")
	s.contains(s.sh("curl -sSi --connect-to ::ap"+hostsDomain+" http://shop.example/cart"), "https://shop.example/cart")
	s.contains(s.sh("! supercluster --context ap --token-file ci.token token list 2>&1"), "missing permission")
}

func (s *story) drain() {
	s.step("6. Drain a region", "hello from us")
	s.disconnect("web-eu")
	s.awaitProbes(storyRegions...)
}

// loseAndTakeOver returns the entries that the survivors had received from us.
func (s *story) loseAndTakeOver() (lost, adopted time.Time, replicated map[string]string) {
	const heading = "7. Lose a region, and take over"
	// These writes must have left us before it is lost.
	var acknowledged []string
	for _, p := range s.writes {
		acknowledged = append(acknowledged, p.succeededSince(time.Time{})...)
	}
	s.Eventually(func() error { return hasAll(s.entries("ap"), acknowledged) })

	lost = time.Now()
	s.disconnect("us", "web-us")
	s.kubectl("delete", "pod", "us", "--now")
	s.ca.resolveTo("eu", "ap")
	s.step(heading, "hello from ap", "Welcome", "exit code ")
	replicated = s.entries("eu")
	maps.Copy(replicated, s.entries("ap"))
	s.step(heading)
	adopted = time.Now()
	s.awaitProbes("eu", "ap")
	s.reconnect("web-eu")
	s.step(heading, "hello from eu")
	return lost, adopted, replicated
}

func (s *story) rebuild() time.Time {
	const heading = "8. Rebuild the lost region"
	s.reconnect("web-us")
	s.startHosts("us")
	s.step(heading, "Sale")
	s.contains(s.sh("! supercluster --context us kv get shop/currency 2>&1"), "shop/currency")
	s.step(heading, "hello from us")
	return time.Now()
}

// verifyWrites checks that every region has what was replicated before the loss, and what was acknowledged after the takeover.
func (s *story) verifyWrites(replicated map[string]string, adopted time.Time) {
	want := slices.Collect(maps.Keys(replicated))
	for _, p := range s.writes {
		want = append(want, p.succeededSince(adopted)...)
	}
	for _, region := range storyRegions {
		s.Eventually(func() error { return hasAll(s.entries(region), want) })
		s.awaitOutput("", func() (string, error) { return s.Exec("", "supercluster", "--context", region, "federation", "verify") })
	}
	s.Logf("all regions have the %d replicated writes, and the %d that followed the takeover", len(replicated), len(want)-len(replicated))
}

// hasAll expects that the value of each entry is its name.
func hasAll(entries map[string]string, names []string) error {
	var missing []string
	for _, name := range names {
		if entries[name] != name {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%d of %d entries are missing or differ: %.500s", len(missing), len(names), strings.Join(missing, " "))
	}
	return nil
}
