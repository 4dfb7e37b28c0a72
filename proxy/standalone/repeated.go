package standalone

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/valid"
)

// checkRepeated finds what the last of the documents with one name takes away from the others. It may add to them, and
// change what does not protect, such as the backends of a route.
func (c *configuration) checkRepeated(versions []docfile.Document) {
	if len(versions) == 0 {
		return
	}
	last := versions[len(versions)-1]
	for _, earlier := range versions[:len(versions)-1] {
		for _, what := range c.lost(earlier, last) {
			c.hazards.add(last, what,
				fmt.Sprintf("has the same name as the document at %s, and takes away %s: rename one of them", earlier.Position(), what))
		}
	}
}

func (c *configuration) lost(earlier, later docfile.Document) []string {
	if protects(earlier.Item) && targetOf(earlier) != targetOf(later) {
		return []string{"the protection of " + targetOf(earlier).String()}
	}
	if protects(earlier.Item) {
		return weakened(earlier.Message, later.Message)
	}
	switch a := earlier.Message.(type) {
	case *pb.Route:
		return c.lostByRoute(earlier.NamespaceKey, a, later.Message.(*pb.Route))
	case *pb.Gateway:
		return lostByGateway(a, later.Message.(*pb.Gateway))
	case *pb.TLSCertificate:
		return lostHosts(certifiedHosts(a), certifiedHosts(later.Message.(*pb.TLSCertificate)))
	case *pb.Consumer:
		return dropped(a, later.Message, "disabled")
	case *pb.Service:
		return dropped(a, later.Message, "tls")
	}
	return nil
}

func (c *configuration) lostByRoute(in registry.NamespaceKey, a, b *pb.Route) []string {
	all := append(lostHosts(a.GetHosts(), b.GetHosts()), dropped(a, b, "listeners")...)
	if !includesMatch(b, a) {
		all = append(all, "requests for the path "+matchOf(a).path)
	}
	if names := b.GetListeners(); len(names) > 0 && !within(a.GetListeners(), names) {
		all = append(all, "its hosts on some listeners")
	}
	if len(a.GetMatch().GetClients()) > 0 && len(b.GetMatch().GetClients()) == 0 {
		all = append(all, "its `match.clients`")
	}
	services := func(r *pb.Route) []registry.TargetKey {
		if len(r.GetTo()) > 0 {
			return servicesOf(in, r.GetName(), nil)
		}
		return servicesOf(in, r.GetService(), r.GetBackends())
	}
	// Requests that no longer match go to another route, which lacks the policies of this one.
	moved := strings.TrimSuffix(a.GetPrefix(), "/") != strings.TrimSuffix(b.GetPrefix(), "/") || !proto.Equal(a.GetMatch(), b.GetMatch())
	for _, g := range c.guards {
		t := targetOf(g)
		if slices.Contains(services(a), t) && (moved || !slices.Contains(services(b), t)) ||
			moved && t == in.Target(pb.TargetKind_TARGET_KIND_ROUTE, a.GetName()) {
			all = append(all, fmt.Sprintf("the protection of %s %s", g.Kind.Name(), g.Name))
		}
	}
	return all
}

func lostByGateway(a, b *pb.Gateway) (all []string) {
	served := func(g *pb.Gateway) (hosts []string) {
		for _, s := range g.GetServes() {
			hosts = append(hosts, s.GetHosts()...)
		}
		return hosts
	}
	all = append(lostHosts(served(a), served(b)), dropped(a, b, "explicit_routes")...)
	for _, l := range a.GetListeners() {
		i := slices.IndexFunc(b.GetListeners(), func(o *pb.GatewayListener) bool { return o.GetName() == l.GetName() })
		if i < 0 {
			all = append(all, "listener "+l.GetName())
			continue
		}
		next := b.GetListeners()[i]
		found := append(changed(l, next, "clients", "allow_clients", "deny_clients", "redirect_https", "min_tls_version"),
			dropped(l, next, "normalize_slashes", "drop_underscore_headers", "max_connections", "address")...)
		if next.GetAcme() == nil && (len(next.GetCertificates()) < len(l.GetCertificates()) || l.GetAcme() != nil) {
			found = append(found, "its certificates")
		}
		if len(next.GetForward()) < len(l.GetForward()) {
			found = append(found, "its `forward`")
		}
		for _, what := range found {
			all = append(all, strings.Replace(what, "its", "the", 1)+" of listener "+l.GetName())
		}
	}
	return all
}

func certifiedHosts(m *pb.TLSCertificate) []string {
	if block, _ := pem.Decode([]byte(m.GetChain())); block != nil {
		if leaf, err := x509.ParseCertificate(block.Bytes); err == nil {
			return leaf.DNSNames
		}
	}
	return m.GetAcme().GetHosts()
}

func lostHosts(before, after []string) (all []string) {
	for _, host := range before {
		host = valid.CanonicalHost(host)
		if !slices.ContainsFunc(after, func(pattern string) bool {
			suffix, wild := strings.CutPrefix(valid.CanonicalHost(pattern), "*")
			return suffix == host || wild && strings.HasSuffix(host, suffix)
		}) {
			all = append(all, "the host "+host)
		}
	}
	return all
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

func includes[M proto.Message](all, some []M) bool {
	return !slices.ContainsFunc(some, func(x M) bool { return !slices.ContainsFunc(all, func(y M) bool { return proto.Equal(x, y) }) })
}

// dropped describes those of some fields that a has and b lacks.
func dropped(a, b proto.Message, names ...protoreflect.Name) []string {
	return fieldsOf(a, names, func(f protoreflect.FieldDescriptor) bool { return !b.ProtoReflect().Has(f) })
}

// changed describes those of some fields that a has, and that differ in b.
func changed(a, b proto.Message, names ...protoreflect.Name) []string {
	return fieldsOf(a, names, func(f protoreflect.FieldDescriptor) bool {
		return !b.ProtoReflect().Has(f) || !a.ProtoReflect().Get(f).Equal(b.ProtoReflect().Get(f))
	})
}

func fieldsOf(m proto.Message, names []protoreflect.Name, selects func(protoreflect.FieldDescriptor) bool) (all []string) {
	for _, name := range names {
		if f := m.ProtoReflect().Descriptor().Fields().ByName(name); m.ProtoReflect().Has(f) && selects(f) {
			all = append(all, "its `"+string(name)+"`")
		}
	}
	return all
}
