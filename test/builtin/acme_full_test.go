//go:build full

package builtin

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
)

// A peer that is not the home of a gateway needs a link that accepts its certificates.
func TestACME_ChallengesOfAPeer(t *testing.T) {
	r := newACMERig(t)
	dc1, dc2 := r.twoRegions()
	r.apply(dc1, r.site(true))
	r.gateway("--engine envoy " + dc1)
	link := "tenant link default --region dc2 --as default " + dc1 + " --accept-access="
	r.run(link+"true", 0)
	challenge, _ := r.holdValidation(func() { r.apply(dc2, r.certificate("")) })
	r.responds("http://shop.example"+challenge, "200")
	r.run(link+"false", 0)
	r.responds("http://shop.example"+challenge, "301")
}

func TestACME_SharedGateway(t *testing.T) {
	for _, engine := range []string{"builtin", "envoy"} {
		t.Run(engine, func(t *testing.T) {
			r := newACMERig(t)
			r.servers(1)
			r.apply("", r.certificate(""), r.site(true))
			r.gateway("--engine " + engine)
			own := r.serves("", 1)
			r.run("tenant create guest", 0)
			r.apply("-t guest", respond("guest"))
			stop := r.handshakes()
			site := r.sharedSite("tenant: guest", "guest/default/shop")
			r.apply("", site)
			r.apply("-t guest", r.certificate(""))
			guest := r.serves(own, 2)

			r.Write("next.yaml", strings.Replace(site, "[shop.example]", "[blog.example]", 1))
			r.run("apply -f next.yaml", 0, `does not assign "shop.example"`)
			if r.serves(guest, 2) != own {
				t.Error("the gateway has not returned to its own certificate")
			}
			r.run("doctor", 0, "missing or unusable certificate: 1")
			stop()
		})
	}
}

// A peer that becomes the home of a gateway cannot direct the keys of other namespaces until the link allows it.
func TestACME_SharedGatewayOfAPeer(t *testing.T) {
	r := newACMERig(t)
	dc1, dc2 := r.twoRegions()
	link := "tenant link default --region dc2 --as default " + dc1 + " --accept-access="
	r.run(link+"false", 0)
	r.apply(dc1, r.certificate(""), r.site(true))
	r.gateway("--engine builtin " + dc1)
	own := r.serves("", 1)
	r.run("namespace create blog "+dc1, 0)
	r.apply(dc2, r.sharedSite("namespace: blog", "blog/shop"))
	r.apply("-n blog "+dc1, respond("blog"), r.certificate(""))
	guest := r.serves(own, 2)
	r.run("namespace move default --to dc2 "+dc1, 0)
	r.serves(guest, 2)
	r.run(link+"true", 0)
	r.serves(own, 2)
}

// The backup has an order in progress, which the CA completes before the restore.
func TestACME_BackupAndRestore(t *testing.T) {
	r := newACMERig(t)
	region := r.servers(1)
	r.apply("", r.certificate(""), r.site(true))
	var p *procs.Process
	_, release := r.holdValidation(func() { p = r.gateway("--engine builtin") })
	r.run("backup create --out ordering", 0)
	release()
	first := r.serves("", 1)
	r.run("backup create --out issued", 0)
	r.ca.SuggestRenewal(time.Now().Add(48 * time.Hour))
	for _, backup := range []string{"ordering", "issued"} {
		p.Stop()
		region.Servers[0].Stop()
		r.Must(os.RemoveAll(region.Folders[0]))
		r.run("backup restore "+backup+" --config "+region.Configs[0], 0)
		r.Must(region.Restart(0))
		_, err := region.AwaitLeader(r.Context())
		r.Must(err)
		if p = r.gateway("--engine builtin"); r.serves("", 1) != first {
			t.Errorf("the backup %q has led to another certificate", backup)
		}
	}
	r.ca.SuggestRenewal(time.Now().Add(-time.Hour))
	r.serves(first, 2)
}

// The only proxy is in the region that does not order.
func TestACME_TwoRegions(t *testing.T) {
	r := newACMERig(t)
	dc1, dc2 := r.twoRegions()
	r.apply(dc2, r.site(true))
	r.gateway("--engine builtin " + dc2)
	r.run("tenant link default --region dc1 --as default --accept-access "+dc2, 0)
	r.apply(dc1, r.certificate("regions: [dc2]"))
	first := r.serves("", 1)

	// The origin still orders after the home has moved.
	stop := r.handshakes()
	r.run("namespace move default --to dc2 "+dc1, 0)
	r.apply(dc1, strings.Replace(r.certificate("regions: [dc2]"), "acme: {", "acme: {reissue: again, ", 1))
	second := r.serves(first, 2)

	// The region with the copy takes over, and serves the copy until it has its own certificate.
	r.run("region retire dc1 --to dc2 "+dc1, 0, "apply their original documents")
	r.run("certificate status "+dc2, 0, "apply the original document")
	r.apply(dc2, r.certificate(""))
	r.serves(second, 3)
	stop()
}

// The only proxy is in the member that does not lead.
func TestACME_SurvivesItsRegion(t *testing.T) {
	r := newACMERig(t)
	offset, err := procs.FreeDevOffset(3)
	r.Must(err)
	r.Prints(r.start(fmt.Sprint("dev --regions 3 --port-offset ", offset)), 0, "ready in")
	dc1, dc2 := fmt.Sprint("--server 127.0.0.1:", 8502+offset), fmt.Sprint("--server 127.0.0.1:", 8512+offset)
	r.apply(dc2, r.site(true))
	r.gateway("--engine builtin " + dc2)
	r.run("tenant link default --region dc1 --as default --accept-access "+dc2, 0)
	r.apply(dc1, r.certificate("regions: [dc2]"))
	first := r.serves("", 1)
	reissue := func(server, word string) {
		r.apply(server+" --timeout 30s", strings.Replace(r.certificate("regions: [dc2]"), "acme: {", "acme: {reissue: "+word+", ", 1))
	}

	stop := r.handshakes()
	r.run("namespace federate default --home dc1 --survive region --regions dc1,dc2 --witness dc3 "+dc1, 0)
	reissue(dc2, "again")
	second := r.serves(first, 2)
	r.run(fmt.Sprint("dev kill-region dc1 --admin 127.0.0.1:", 8505+offset), 0)
	reissue(dc2, "alone")
	third := r.serves(second, 3)
	r.run(fmt.Sprint("dev start-region dc1 --admin 127.0.0.1:", 8505+offset), 0)
	r.run("namespace federate default --home dc1 --survive node --timeout 30s "+dc2, 0)
	reissue(dc1, "returned")
	r.serves(third, 4)
	stop()
}
