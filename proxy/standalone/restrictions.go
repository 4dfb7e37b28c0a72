package standalone

import (
	"bytes"
	"context"
	"encoding/pem"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/cidr"
)

// A proxy receives listeners, consumers and routes in separate messages, and a route may rely on who can reach a listener or
// authenticate. So while the routes change, listeners and consumers admit only the clients that both versions of the files admit.

// removalDelay exceeds the second for which the proxy still accepts connections on the socket of a removed listener.
const removalDelay = 1250 * time.Millisecond

const udp = pb.ListenerProtocol_LISTENER_PROTOCOL_UDP

// stages has the records that are written before the routes change, together with them, and afterwards.
type stages struct {
	before, during, after []record.Record
	// removes is set if the first stage removes a listener that serves routes.
	removes bool
}

// publishRestricted is publish with the steps before and after it that keep the listeners and consumers restricted.
func (r *Region) publishRestricted(ctx context.Context) (changed, retiring int) {
	next, served := r.current, r.store.latest.View()
	if next.partial {
		return r.publish(ctx, next)
	}
	differences := r.store.differences(next)
	kinds := map[record.Kind]bool{}
	for key := range differences {
		kinds[key.Kind] = true
	}
	delete(kinds, record.KindCertificate)
	var s stages
	s.addGateway(served, next, r.cfg.Proxy, len(kinds) == 1)
	if len(kinds) > 1 {
		s.addConsumers(served, next, differences)
	}
	if len(s.before)+len(s.after) == 0 {
		return r.publish(ctx, next)
	}
	if len(s.before) > 0 {
		r.store.replace(&configuration{partial: true, ordered: s.before}, nil)
		r.awaitProxy(ctx)
		r.awaitConsumers(ctx)
	}
	if s.removes && r.opened != nil { // not while the proxy starts
		lifecycle.Sleep(ctx, removalDelay)
	}
	staged := map[record.Key]bool{}
	for _, rec := range s.after {
		staged[rec.Key] = true
	}
	interim := *next
	isStaged := func(rec record.Record) bool { return staged[rec.Key] }
	interim.ordered = append(slices.DeleteFunc(slices.Clone(next.ordered), isStaged), s.during...)
	changed = len(differences) - len(r.store.differences(&interim)) // publish counts the rest
	others, retiring := r.publish(ctx, &interim)
	if len(s.after) > 0 {
		r.awaitProxy(ctx)
		r.store.replace(&configuration{partial: true, ordered: s.after}, nil)
	}
	return changed + others, retiring
}

// addGateway stages the gateway of a proxy. alone says that no other kind of record changes.
func (s *stages) addGateway(served *registry.View, next *configuration, p Proxy, alone bool) {
	key := registry.GatewayKey{NamespaceKey: p.Namespace, Name: p.Gateway}
	old, existed := served.Gateway(key)
	current, exists := next.view.Gateway(key)
	if !existed || !exists {
		return
	}
	was, wanted := old.Message, current.Message
	rest := proto.CloneOf(wanted)
	rest.Listeners, rest.Meta, rest.Source = was.GetListeners(), was.GetMeta(), was.GetSource()
	sameListeners := proto.Equal(&pb.Gateway{Listeners: was.GetListeners()}, &pb.Gateway{Listeners: wanted.GetListeners()})
	if sameListeners || alone && proto.Equal(rest, was) { // each listener changes in one step
		return
	}
	before, during := restricted(was, wanted, false), restricted(wanted, was, true)
	first, second := stored(next.view, record.KindGateway, before), stored(next.view, record.KindGateway, during)
	if first == nil || second == nil { // the versions have no listener in common, or too many addresses together
		before, during = proto.CloneOf(was), proto.CloneOf(wanted)
		during.Listeners = slices.DeleteFunc(during.Listeners, func(l *pb.GatewayListener) bool { return l.GetProtocol() == udp })
		for _, l := range during.GetListeners() {
			denyAll(l)
		}
		before.Listeners = during.GetListeners()
		first, second = stored(next.view, record.KindGateway, before), stored(next.view, record.KindGateway, during)
	}
	if !proto.Equal(before, was) {
		s.before = append(s.before, first...)
	}
	if second != nil && !proto.Equal(during, wanted) {
		last := slices.IndexFunc(next.ordered, func(rec record.Record) bool { return rec.Key == second[0].Key })
		s.during, s.after = append(s.during, second...), append(s.after, next.ordered[last])
	}
	s.removes = slices.ContainsFunc(was.GetListeners(), func(l *pb.GatewayListener) bool {
		twin := counterpart(l, before)
		return policy.ServesHTTP(l) && !l.GetRedirectHttps() && (twin == nil || twin.GetAddress() != l.GetAddress())
	})
}

// stored returns the record of a document, or nil if that is invalid.
func stored(v *registry.View, kind record.Kind, m proto.Message) []record.Record {
	in := registry.ResourceOf(kind, proto.Clone(m))
	op, _, err := registry.PutResourceOp(v, in, registry.Condition{}, registry.Write{ProbesSockets: true})
	if err != nil {
		return nil
	}
	put := op.Txn.Then[0]
	return []record.Record{{Key: put.Key, Value: put.Value, Attributes: put.Attributes}}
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
			if !redirects || l.GetProtocol() != pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS {
				return true
			}
			denyAll(l)
		case isNew:
			restrict(l, twin, proto.CloneOf(l))
		default:
			restrict(l, proto.CloneOf(l), twin)
		}
		return false
	})
	return out
}

// counterpart returns the listener of a gateway that has the socket of l, or else its name and a socket that overlaps.
func counterpart(l *pb.GatewayListener, g *pb.Gateway) (found *pb.GatewayListener) {
	for _, o := range g.GetListeners() {
		if o.GetPort() == l.GetPort() && o.GetAddress() == l.GetAddress() && (o.GetProtocol() == udp) == (l.GetProtocol() == udp) {
			return o
		}
		if o.GetName() == l.GetName() && o.GetPort() == l.GetPort() && (isWildcard(o) || isWildcard(l)) {
			found = o
		}
	}
	return found
}

func isWildcard(l *pb.GatewayListener) bool {
	address, err := netip.ParseAddr(l.GetAddress())
	return err != nil || address.IsUnspecified()
}

// restrict makes l, which is one of two versions of a listener, admit only the clients that both admit. Where no setting can express
// that, it admits none.
func restrict(l, was, wanted *pb.GatewayListener) {
	for _, version := range []*pb.GatewayListener{was, wanted} {
		if !isWildcard(version) {
			l.Address = version.GetAddress()
		}
	}
	if was.GetProtocol() != wanted.GetProtocol() || was.GetProxyProtocol() != wanted.GetProxyProtocol() {
		if policy.ServesHTTP(l) { // the change ends its connections anyway
			denyAll(l)
		}
		return
	}
	l.AllowClients = allowedByBoth(was.GetAllowClients(), wanted.GetAllowClients())
	l.DenyClients = deniedByEither(was.GetDenyClients(), wanted.GetDenyClients())
	disjoint := len(l.GetAllowClients()) == 0 && len(was.GetAllowClients()) > 0
	if disjoint || !restrictCertificates(l, was, wanted) {
		denyAll(l)
	}
}

func denyAll(l *pb.GatewayListener) { l.DenyClients = []string{"0.0.0.0/0", "::/0"} }

// restrictCertificates is restrict for client certificates. It reports whether it has succeeded.
func restrictCertificates(l, was, wanted *pb.GatewayListener) bool {
	a, b := was.GetClients(), wanted.GetClients()
	if len(was.GetClientCas())+len(wanted.GetClientCas()) > 0 {
		l.ClientCas = map[string]string{} // the requests for other names have no certificate, which their routes require
		for host, ca := range was.GetClientCas() {
			if both := trustedByBoth(ca, wanted.GetClientCas()[host]); both != "" {
				l.ClientCas[host] = both
			}
		}
		return a == nil && b == nil // `clients` cannot be combined with these
	}
	strict := proto.CloneOf(b)
	if certificateRank(a) > certificateRank(b) {
		strict = proto.CloneOf(a)
	}
	if a != nil && b != nil {
		strict.Ca = trustedByBoth(a.GetCa(), b.GetCa())
		if strict.GetCa() == "" {
			return false
		}
	}
	l.Clients = strict
	return true
}

// trustedByBoth returns the certificates that two bundles in PEM format have in common.
func trustedByBoth(was, wanted string) string {
	if was == wanted {
		return was
	}
	var both []byte
	for block, rest := pem.Decode([]byte(was)); block != nil; block, rest = pem.Decode(rest) {
		for other, more := pem.Decode([]byte(wanted)); other != nil; other, more = pem.Decode(more) {
			if bytes.Equal(block.Bytes, other.Bytes) {
				both = append(both, pem.EncodeToMemory(block)...)
				break
			}
		}
	}
	return string(both)
}

// allowedByBoth returns an empty list, which allows everyone, also if the two have nothing in common.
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
