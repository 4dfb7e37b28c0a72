package intention

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/workload"
)

// maxListed is the number of names that a warning lists.
const maxListed = 5

// Assumed returns trust with a stand-in for each region that has no trust domain in it, so that questions
// about intentions have an answer before the CAs exist. It must not be used to enforce them.
func Assumed(v *registry.View, trust *workload.Trust) *workload.Trust {
	out := &workload.Trust{Domains: slices.Clone(trust.All())}
	same := map[string]string{}
	for t := range v.Tenants() {
		same[t.GetName()] = t.GetName()
	}
	for r := range v.Regions() {
		if id := hex.EncodeToString(r.ID[:]); len(DomainsOf(trust, []*registry.RegionView{r})) == 0 {
			out.Domains = append(out.Domains, workload.Domain{Name: id + ".invalid", RegionID: id, Region: r.Name, Local: r.IsLocal(), Tenants: same})
		}
	}
	return out
}

// InboundWarnings returns the warnings about a record of one of registry.InboundKinds, and nil for other kinds.
func InboundWarnings(v *registry.View, r *pb.Resource) []string {
	if m := r.GetIntention(); m != nil {
		return Warnings(v, m)
	}
	if m := r.GetMesh(); m != nil {
		return MeshWarnings(v, m)
	}
	return nil
}

// Warnings says what an intention does not do. The view has it already.
func Warnings(v *registry.View, m *pb.Intention) (all []string) {
	if !Readable(m) {
		return []string{UnreadableText(m)}
	}
	k := registry.ServiceOf(m.GetTenant(), m.GetNamespace(), m.GetDestination())
	if source, _ := workload.ParseSource("", m.GetSource()); source.Region != "" {
		switch several := len(RegionsNamed(v, source.Region, true)); {
		case several == 0:
			all = append(all, fmt.Sprintf("there is no region %q: the intention matches no caller until one joins the federation", source.Region))
		case several > 1:
			all = append(all, fmt.Sprintf("several regions are named %q: a deny applies to all of them, and an allow to none but this one; use the region's ID", source.Region))
		}
	}
	if source := sourceOf(v, m); m.GetAction() == Allow && source.Tenant != k.Tenant && !source.Gateway {
		all = append(all, OtherTenantText(k))
	}
	all = append(all, standInWarnings(v, k, m)...)
	s, ok := v.Service(k)
	if !ok {
		return append(all, fmt.Sprintf("there is no service %q: the intention takes effect once it has instances with a sidecar", k.Name))
	}
	if len(m.GetHttp()) > 0 && hasTCP(s) {
		all = append(all, fmt.Sprintf("service %q has a TCP port, on which an allow with HTTP rules allows nothing and a deny rejects every connection", k.Name))
	}
	if m.GetAction() == Deny && hasTCP(s) && s.Mesh.Sidecars > 0 {
		all = append(all, ReconnectText(k.Name))
	}
	if m.GetAction() == Deny && m.GetSource() != workload.Any && s.Mesh.Sidecars > 0 {
		// A deny of some requests is taken for covered by any deny of callers without a certificate.
		if p := For(v, nil, k); !p.Strict && p.MayAllow("") && (len(m.GetHttp()) == 0 || !p.MayDeny("")) {
			all = append(all, AnonymousText(k.Name))
		}
	}
	return slices.Concat(all, Unenforced(v, s), precedenceWarnings(v, k, m))
}

// OtherTenantText warns that an intention does not let the proxies of another tenant find a service.
func OtherTenantText(k registry.ServiceKey) string {
	return fmt.Sprintf("proxies of another tenant cannot find service %q, so a call through them gets 404 or reaches a service of their own tenant: "+
		"connect to the sidecar port directly with the caller's workload certificate, or call a gateway that serves tenant %q", k.Name, k.Tenant)
}

// ReconnectText warns of what happens to the TCP connections of some services when a caller loses access.
func ReconnectText(services string) string {
	return "when a caller loses access, all open TCP connections to " + services + " are closed after the sidecars' drain time, " +
		"because Envoy cannot close those of one caller: allowed callers must reconnect; a built-in sidecar closes only the denied ones"
}

// AnonymousText warns that a caller can avoid a deny by calling a service without a certificate.
func AnonymousText(service string) string {
	return fmt.Sprintf("the deny does not stop a caller that has no workload identity, because service %q accepts calls without a certificate: make %[1]s strict, or deny `*`", service)
}

// UnreadableText says what becomes of an intention that is not Readable.
func UnreadableText(m *pb.Intention) string {
	effect := "denies every call that it might apply to"
	if m.GetAction() == Allow || m.GetAction() == Audit {
		effect = "allows nothing"
	}
	return fmt.Sprintf("this version cannot read all of intention %q, which therefore %s: upgrade the servers, or write it again", m.GetName(), effect)
}

func hasTCP(s *registry.ServiceView) bool {
	return slices.ContainsFunc(append(s.Ports(), ""), func(port string) bool {
		protocol, _ := s.Protocol(port)
		return protocol == pb.Protocol_PROTOCOL_TCP
	})
}

// outside returns the IDs of the instances that are not in the mesh.
func outside(s *registry.ServiceView) (ids []string) {
	for _, i := range s.Instances {
		if i.Instance.GetSidecarPort() == 0 && !i.Instance.GetProxyless() {
			ids = append(ids, i.Key.ID)
		}
	}
	return ids
}

// Unenforced warns of the instances of a service that have no sidecar.
func Unenforced(v *registry.View, s *registry.ServiceView) []string {
	switch ids, strict := outside(s), v.Strict(s); {
	case len(ids) == 0:
		return nil
	case strict && len(ids) == len(s.Instances):
		return []string{fmt.Sprintf("service %q is strict and no instance has a sidecar, so proxies cannot call it: register them with --sidecar-port", s.Key.Name)}
	case strict:
		return []string{fmt.Sprintf("service %q is strict, so proxies do not call the instances that have no sidecar: %s; clients that use DNS or lookups still reach them", s.Key.Name, listed(ids))}
	case len(ids) == len(s.Instances):
		return []string{fmt.Sprintf("no instance of service %q has a sidecar, so nothing enforces its intentions: register them with --sidecar-port", s.Key.Name)}
	default:
		return []string{fmt.Sprintf("intentions are not enforced on the instances of service %q that have no sidecar: %s", s.Key.Name, listed(ids))}
	}
}

func listed(names []string) string {
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), len(names)-maxListed)
	}
	return strings.Join(names, ", ")
}

// precedenceWarnings names the intentions that hide an intention or that it hides. It compares sources as
// they are written: only one of the same rank can cover another and take precedence over it.
func precedenceWarnings(v *registry.View, k registry.ServiceKey, m *pb.Intention) (all []string) {
	var hiding, hidden []string
	denies := v.MeshSettings(k).DefaultAction != Allow
	for i := range v.IntentionsTo(k) {
		o := i.Message
		denies = denies || o.GetAction() != Allow
		if hides(v, o, m) {
			hiding = append(hiding, o.GetName())
		} else if hides(v, m, o) {
			hidden = append(hidden, o.GetName())
		}
	}
	if len(hiding) > 0 {
		all = append(all, "it allows nothing, because a deny for the same source wins: "+listed(hiding))
	}
	if len(hidden) > 0 {
		all = append(all, "it overrides every allow for the same source, so these have no effect: "+listed(hidden))
	}
	if source := sourceOf(v, m); len(m.GetHttp()) > 0 && !denies && source.Tenant == k.Tenant {
		all = append(all, fmt.Sprintf("requests that match none of its HTTP rules are allowed too, by default: to reject them, add a deny from `*` to %q", k.Name))
	}
	return all
}

// sourceOf returns the source of an intention in a form that is the same for all its spellings.
func sourceOf(v *registry.View, m *pb.Intention) workload.Source {
	s, _ := workload.ParseSource("", m.GetSource())
	in := registry.NamespaceOf(m.GetTenant(), m.GetNamespace())
	if s.Tenant == "" {
		s.Tenant = in.Tenant
	}
	if s.Namespace == "" && s.Name.Name != workload.Any {
		s.Namespace = in.Namespace
	}
	if r, ok := v.RegionNamed(s.Region); ok {
		s.Region = r.Name
	}
	return s
}

// hides reports whether a deny matches every call of an allow with the same source.
func hides(v *registry.View, deny, allow *pb.Intention) bool {
	if deny.GetAction() != Deny || allow.GetAction() != Allow || sourceOf(v, deny) != sourceOf(v, allow) {
		return false
	}
	uncovered := func(a *pb.HTTPRule) bool {
		return !slices.ContainsFunc(deny.GetHttp(), func(d *pb.HTTPRule) bool {
			onlyPrefix := d.GetPrefix() != "" && proto.Equal(d, &pb.HTTPRule{Prefix: d.GetPrefix()})
			return proto.Equal(d, a) || onlyPrefix && strings.HasPrefix(a.GetPrefix()+a.GetPath()+"/", strings.TrimSuffix(d.GetPrefix(), "/")+"/")
		})
	}
	return len(deny.GetHttp()) == 0 || len(allow.GetHttp()) > 0 && !slices.ContainsFunc(allow.GetHttp(), uncovered)
}

// MeshWarnings says which instances a mesh policy cuts off or cannot protect. The view has it already.
func MeshWarnings(v *registry.View, m *pb.MeshPolicy) (all []string) {
	own := registry.TargetOf(m)
	is := func(p *pb.MeshPolicy) bool {
		return p != nil && p.GetName() == m.GetName() && registry.TargetOf(p) == own
	}
	var down, reduced, open, tcp []string
	for _, s := range servicesOf(v, own) {
		name, settings, n := s.Key.Name, v.MeshSettings(s.Key), len(outside(s))
		if s.Key.Namespace != own.Namespace {
			name = s.Key.Namespace + "/" + name
		}
		if settings.DefaultAction == Deny && is(settings.DefaultFrom) && s.Mesh.Sidecars > 0 && hasTCP(s) {
			tcp = append(tcp, name)
		}
		switch strict := v.Strict(s); {
		case n == 0:
		case strict && is(settings.ModeFrom) && n == len(s.Instances):
			down = append(down, name)
		case strict && is(settings.ModeFrom):
			reduced = append(reduced, name)
		case settings.DefaultAction != Allow && is(settings.DefaultFrom):
			open = append(open, name)
		}
	}
	if len(down) > 0 {
		all = append(all, "strict mode cuts off services that have no instance with a sidecar, so proxies cannot call them: "+listed(down))
	}
	if len(reduced) > 0 {
		all = append(all, "in strict mode, proxies do not call the instances without a sidecar of: "+listed(reduced))
	}
	if len(tcp) > 0 {
		all = append(all, ReconnectText(listed(tcp)))
	}
	if len(open) > 0 {
		all = append(all, "default_action is not enforced on the instances without a sidecar of: "+listed(open))
	}
	return all
}

func servicesOf(v *registry.View, t registry.TargetKey) (all []*registry.ServiceView) {
	if t.Kind == pb.TargetKind_TARGET_KIND_SERVICE {
		if s, ok := v.Service(t.Service(t.Name)); ok {
			all = append(all, s)
		}
		return all
	}
	for ns := range v.Namespaces(t.Tenant) {
		if t.Kind == pb.TargetKind_TARGET_KIND_TENANT || ns.GetName() == t.Namespace {
			all = slices.AppendSeq(all, v.Services(t.Tenant, ns.GetName()))
		}
	}
	return all
}
