package operate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/retry"
)

const (
	// proxyMoveTime is how long the proxies of a removed node get to connect to another one. Envoy
	// waits up to 5 s between attempts.
	proxyMoveTime = 8 * time.Second
	// maxNamedProxies bounds the names in one warning.
	maxNamedProxies = 100

	strandedAdvice = "a proxy keeps its old configuration until it is restarted with a new bootstrap from `supercluster proxy bootstrap`"
)

// awaitProxies waits until the proxies of a removed node are connected to the other members, and
// names those that are not. The servers do not know the addresses in a bootstrap, nor what its DNS
// names resolve to, so only observation tells.
func awaitProxies(ctx context.Context, a *cli.App, node string, others []string, before []*pb.Proxy, limit time.Duration) {
	left := proxiesLeftOn(node, before, before)
	if len(left) == 0 {
		return
	}
	a.Remark("waiting for %s of %s to connect to another member", cli.CountText(len(left), "client"), node)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	s, _ := a.Settings() // the removal has read them already
	quiet := a.AtServers(slices.Concat(others, s.Servers)...)
	quiet.Err = io.Discard
	_ = quiet.Connect(func(c *cli.Client) error { // after a failure, left errs on the side of a warning
		for {
			if now, err := c.ListProxies(ctx); err == nil {
				left = proxiesLeftOn(node, before, now)
			}
			if len(left) == 0 || !retry.Sleep(ctx, memberPause) {
				return nil
			}
		}
	})
	if len(left) > 0 {
		a.Remark("warning: not connected to another member after %v: %s. If its bootstrap lists only %s, %s", limit, proxyNames(left), node, strandedAdvice)
	}
}

// proxiesLeftOn returns the sorted names of the proxies that were connected to node before, and are
// not connected to another node now. Several proxies may share a name, so they are counted.
func proxiesLeftOn(node string, before, now []*pb.Proxy) (left []string) {
	missing := map[string]int{}
	for _, p := range before {
		missing[qualifiedProxy(p)]++
	}
	for _, p := range now {
		if p.GetNode() != node {
			missing[qualifiedProxy(p)]--
		}
	}
	for _, p := range before {
		if name := qualifiedProxy(p); p.GetNode() == node && missing[name] > 0 {
			left = append(left, name)
		}
	}
	slices.Sort(left)
	return slices.Compact(left)
}

func qualifiedProxy(p *pb.Proxy) string {
	tenant, namespace := cmp.Or(p.GetTenant(), "default"), cmp.Or(p.GetNamespace(), "default")
	if tenant == "default" && namespace == "default" {
		return p.GetId()
	}
	return fmt.Sprintf("%s (%s/%s)", p.GetId(), tenant, namespace)
}

func proxyNames(names []string) string {
	if len(names) > maxNamedProxies {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamedProxies], ", "), len(names)-maxNamedProxies)
	}
	return strings.Join(names, ", ")
}
