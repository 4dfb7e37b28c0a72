package standalone

import (
	"bytes"
	"context"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/cidr"
)

// A proxy receives listeners and routes in separate messages, and a route may rely on who can reach a listener. So while the
// routes change, the listeners admit only the clients that both versions of the files admit.

// publishRestricted is publish with the steps before and after it that keep the listeners restricted.
func (r *Region) publishRestricted(ctx context.Context) (changed, retiring int) {
	next, key := r.current, registry.GatewayKey{NamespaceKey: r.cfg.Proxy.Namespace, Name: r.cfg.Proxy.Gateway}
	served, existed := r.store.latest.View().Gateway(key)
	current, exists := next.view.Gateway(key)
	if next.partial || !existed || !exists {
		return r.publish(ctx, next)
	}
	was, wanted := served.Message, current.Message
	before, during := restricted(was, wanted, false), restricted(wanted, was, true)
	first, valid := next.gatewayRecord(before)
	if valid && !proto.Equal(before, was) {
		changed, _ = r.store.replace(&configuration{partial: true, ordered: []record.Record{first}}, nil)
		r.awaitProxy(ctx)
	}
	interim := *next
	second, valid := next.gatewayRecord(during)
	isGateway := func(rec record.Record) bool { return rec.Key == second.Key }
	staged := valid && !proto.Equal(during, wanted)
	if staged {
		interim.ordered = append(slices.DeleteFunc(slices.Clone(next.ordered), isGateway), second)
	}
	others, retiring := r.publish(ctx, &interim)
	if staged {
		r.awaitProxy(ctx)
		last := slices.DeleteFunc(slices.Clone(next.ordered), func(rec record.Record) bool { return !isGateway(rec) })
		changed, _ = r.store.replace(&configuration{partial: true, ordered: last}, nil)
	}
	if !bytes.Equal(first.Value, second.Value) { // publish has counted the gateway
		changed = 0
	}
	return changed + others, retiring
}

// gatewayRecord returns the stored form of a gateway. It fails for one without listeners.
func (c *configuration) gatewayRecord(g *pb.Gateway) (_ record.Record, valid bool) {
	in := registry.ResourceOf(record.KindGateway, proto.CloneOf(g))
	op, _, err := registry.PutResourceOp(c.view, in, registry.Condition{}, registry.Write{ProbesSockets: true})
	if err != nil {
		return record.Record{}, false
	}
	put := op.Txn.Then[0]
	return record.Record{Key: put.Key, Value: put.Value, Attributes: put.Attributes}, true
}

// restricted returns one version of a gateway with the restrictions of the other one added, and without the listeners that the other
// one lacks. isNew says whether g is the later version.
func restricted(g, other *pb.Gateway, isNew bool) *pb.Gateway {
	out := proto.CloneOf(g)
	redirects := slices.ContainsFunc(g.GetListeners(), (*pb.GatewayListener).GetRedirectHttps)
	out.Listeners = slices.DeleteFunc(out.Listeners, func(l *pb.GatewayListener) bool {
		twin := counterpart(l, other)
		switch {
		case twin == nil: // redirects need the port of an https listener
			return !redirects || l.GetProtocol() != pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS
		case isNew:
			restrict(l, twin, proto.CloneOf(l))
		default:
			restrict(l, proto.CloneOf(l), twin)
		}
		return false
	})
	return out
}

// counterpart returns the listener of a gateway that has the socket of l, or else its name.
func counterpart(l *pb.GatewayListener, g *pb.Gateway) (found *pb.GatewayListener) {
	const udp = pb.ListenerProtocol_LISTENER_PROTOCOL_UDP
	for _, o := range g.GetListeners() {
		if o.GetPort() == l.GetPort() && o.GetAddress() == l.GetAddress() && (o.GetProtocol() == udp) == (l.GetProtocol() == udp) {
			return o
		}
		if o.GetName() == l.GetName() {
			found = o
		}
	}
	return found
}

// restrict makes l, which is one of two versions of a listener, admit only the clients that both admit.
func restrict(l, was, wanted *pb.GatewayListener) {
	if was.GetProtocol() != wanted.GetProtocol() {
		return
	}
	if was.GetProxyProtocol() == wanted.GetProxyProtocol() { // otherwise the lists are about different addresses
		l.AllowClients = allowedByBoth(was.GetAllowClients(), wanted.GetAllowClients())
		l.DenyClients = deniedByEither(was.GetDenyClients(), wanted.GetDenyClients())
	}
	if len(was.GetClientCas())+len(wanted.GetClientCas()) == 0 { // these exclude `clients`
		l.Clients = wanted.GetClients()
		if certificateRank(was.GetClients()) > certificateRank(wanted.GetClients()) {
			l.Clients = was.GetClients()
		}
	}
}

// allowedByBoth returns the new list if the two have nothing in common, because an empty list allows everyone.
func allowedByBoth(was, wanted []string) []string {
	a, b := cidr.Networks(was), cidr.Networks(wanted)
	switch {
	case len(was) == 0, len(wanted) > 0 && len(cidr.Outside(b, a)) == 0:
		return wanted
	case len(wanted) == 0, len(cidr.Outside(a, b)) == 0:
		return was
	}
	var both []string
	for _, p := range slices.Concat(a, b) {
		if one := []netip.Prefix{p}; len(cidr.Outside(one, a))+len(cidr.Outside(one, b)) == 0 {
			both = append(both, p.String())
		}
	}
	if len(both) == 0 {
		return wanted
	}
	return both
}

func deniedByEither(was, wanted []string) []string {
	switch a, b := cidr.Networks(was), cidr.Networks(wanted); {
	case len(cidr.Outside(a, b)) == 0:
		return wanted
	case len(cidr.Outside(b, a)) == 0:
		return was
	}
	return slices.Concat(was, wanted)
}

// certificateRank ranks the ways in which a listener asks for client certificates.
func certificateRank(c *pb.ClientCertificates) (n int) {
	for _, strict := range []bool{c != nil, c != nil && !c.GetAcceptInvalid(), c != nil && !c.GetOptional()} {
		if strict {
			n++
		}
	}
	return n
}
