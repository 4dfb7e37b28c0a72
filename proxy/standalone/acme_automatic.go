package standalone

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// addAutomatic adds the certificates of the listeners with `acme` to a complete configuration. That of a removed host
// leaves the store at once, but its file stays, so the host can return without an order.
func (r acmeRegion) addAutomatic(c *configuration) error {
	in := r.cfg.Proxy.Namespace
	wanted := registry.WantedCertificates(c.view, in)
	own := map[string]bool{}
	for _, l := range c.listeners(r.cfg.Proxy) {
		hosts, _ := registry.ACMEHosts(c.view, c.gateway(r.cfg.Proxy), l)
		for _, host := range hosts {
			own[host] = true
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(wanted), func(a, b record.Key) int { return cmp.Compare(a.Name, b.Name) }) {
		m, ref := wanted[key].Certificate, registry.CertificateRef(in, key.Name)
		if !own[m.GetAcme().GetHosts()[0]] {
			continue // it is for another gateway
		}
		sealed := r.current.sealed[ref]
		if !proto.Equal(sealed.document, m) {
			value, err := sealState(r.key, wanted[key])
			if err != nil {
				return err
			}
			sealed = sealedCertificate{m, value}
		}
		c.sealed[ref], c.acme = sealed, append(c.acme, m)
		c.put(record.Record{Key: key, Value: sealed.value})
	}
	return nil
}

// gateway returns the gateway of a proxy, or nil.
func (c *configuration) gateway(p Proxy) *pb.Gateway {
	if g, ok := c.view.Gateway(registry.GatewayKey{NamespaceKey: p.Namespace, Name: p.Gateway}); ok {
		return g.Message
	}
	return nil
}

// listeners returns those of a proxy that terminate TLS.
func (c *configuration) listeners(p Proxy) []*pb.GatewayListener {
	return slices.DeleteFunc(slices.Clone(c.gateway(p).GetListeners()), func(l *pb.GatewayListener) bool {
		return l.GetAcme() == nil && len(l.GetCertificates()) == 0
	})
}

// movesHosts reports whether an edit of a route can change which certificates a proxy needs.
func (c *configuration) movesHosts(p Proxy, before, after docfile.Document) bool {
	a, b := before.Resource().GetRoute(), after.Resource().GetRoute()
	return len(c.listeners(p)) > 0 && (!slices.Equal(a.GetHosts(), b.GetHosts()) || !slices.Equal(a.GetListeners(), b.GetListeners()))
}
