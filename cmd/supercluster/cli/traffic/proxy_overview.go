package traffic

import (
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// On a terminal, `proxy status` describes at most maxShownProxies. It omits the healthy ones, which would push the others off
// the screen, unless there are at most fewProxies in total.
const maxShownProxies, fewProxies = 20, 5

// The conditions of a proxy, from the worst to the best.
const (
	proxyRejects = iota
	proxyWarned
	proxyVisits
	proxyPending
	proxyCurrent
)

var conditionTexts = [...]string{"with rejected configuration", "with warnings", "from other regions", "pending", "up to date"}

func conditionOf(p *pb.Proxy) int {
	state, heldBack := proxyState(p), func(t *pb.ProxyType) bool { return len(t.GetHeldBack()) > 0 }
	switch {
	case state == "NACK":
		return proxyRejects
	case len(p.GetWarnings()) > 0 || slices.ContainsFunc(p.GetTypes(), heldBack):
		return proxyWarned
	case p.GetGuestFrom() != "":
		return proxyVisits
	case state == "pending":
		return proxyPending
	}
	return proxyCurrent
}

// proxyOverview is proxyTable for a person. It counts the proxies, and describes those in the worst condition.
func proxyOverview(t *cli.Table, all []*pb.Proxy) {
	var by [len(conditionTexts)][]*pb.Proxy
	nodes := map[string]bool{}
	for _, p := range all {
		condition := conditionOf(p)
		by[condition], nodes[p.GetNode()] = append(by[condition], p), true
	}
	var counts []string
	for condition, proxies := range by {
		if len(proxies) > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", len(proxies), conditionTexts[condition]))
		}
	}
	if len(all) > 0 {
		t.Title = fmt.Sprintf("%s on %s: %s", cli.CountText(len(all), "client"), cli.CountText(len(nodes), "node"), strings.Join(counts, ", "))
	}
	shown := len(all)
	if shown > fewProxies {
		shown = min(shown-len(by[proxyCurrent]), maxShownProxies)
	}
	if shown > 0 || len(all) == 0 {
		proxyTable(t, slices.Concat(by[:]...)[:shown])
	}
	if shown < len(all) {
		t.Note("%d are not shown; see one with `supercluster proxy status ID`, or all with `supercluster proxy status | less`",
			len(all)-shown)
	}
}
