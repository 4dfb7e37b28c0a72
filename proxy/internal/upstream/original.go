package upstream

import (
	"context"
	"maps"
	"net/netip"
	"sync/atomic"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"supercluster/proxy/internal/message"
)

// originalLifetime is how long the endpoint for an original destination is kept at least, and half of how long at most, without being used.
const originalLifetime = 5 * time.Second

// original is the endpoint for an address that clients have dialed. It is not among Cluster.endpoints, since there is no
// other to prefer to it.
type original struct {
	Endpoint
	used bool // since the last sweep; guarded by Cluster.mu
}

func (cfg *config) parseOriginal(m *clusterv3.Cluster) error {
	if m.GetType() != clusterv3.Cluster_ORIGINAL_DST || m.GetLbPolicy() != clusterv3.Cluster_CLUSTER_PROVIDED ||
		m.GetLoadAssignment() != nil || m.GetOutlierDetection() != nil || len(m.GetHealthChecks()) > 0 {
		return unsupported("this form of discovery type %s with the policy %s", m.GetType(), m.GetLbPolicy())
	}
	cfg.original, cfg.inline = true, &assignment{}
	cfg.originalPort = uint16(m.GetOriginalDstLbConfig().GetUpstreamPortOverride().GetValue())
	return nil
}

// originalEndpoint returns nil unless the client's connection was redirected. Any other would lead back to the proxy.
func (c *Cluster) originalEndpoint(client *message.Conn) *Endpoint {
	if client == nil || !client.Redirected {
		return nil
	}
	at := client.Local
	c.mu.Lock()
	defer c.mu.Unlock()
	if port := c.config.Load().originalPort; port != 0 {
		at = netip.AddrPortFrom(at.Addr(), port)
	}
	o := c.originals[at]
	if o == nil {
		o = c.addOriginal(at)
	}
	o.used = true
	return &o.Endpoint
}

// addOriginal requires c.mu.
func (c *Cluster) addOriginal(at netip.AddrPort) *original {
	o := &original{Endpoint: Endpoint{cluster: c, address: at.String(), active: new(atomic.Int64)}}
	o.update(&member{address: o.address, port: at.Port(), locality: &locality{}, weight: 1, serving: true, unchecked: true})
	if c.removed {
		o.remove()
		return o
	}
	if c.originals == nil {
		c.originals = map[netip.AddrPort]*original{}
		c.set.tasks.repeat(originalLifetime, c.sweepOriginals)
	}
	c.originals[at] = o
	return o
}

// sweepOriginals removes the unused endpoints. It repeats while there are others.
func (c *Cluster) sweepOriginals(context.Context) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetOriginals(func(o *original) bool {
		unused := !o.used && o.active.Load() == 0
		o.used = false
		return unused
	})
	if len(c.originals) == 0 {
		c.originals = nil
		return done
	}
	return originalLifetime
}

// forgetOriginals requires c.mu. It interrupts no request and no TCP session.
func (c *Cluster) forgetOriginals(selects func(*original) bool) {
	maps.DeleteFunc(c.originals, func(_ netip.AddrPort, o *original) bool {
		if !selects(o) {
			return false
		}
		o.remove()
		return true
	})
}
