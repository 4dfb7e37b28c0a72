package core

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/discoveryspec"
	"supercluster/registry/secretspec"
)

// About returns the request for a verb on a record, or for list and watch on all records with a
// prefix. A tenant is authorized within itself, and so is a namespace.
func About(verb access.Verb, ref registry.Ref) access.Request {
	r := access.Request{Verb: verb, Kind: ref.Kind, Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name}
	switch {
	case verb == access.VerbList || verb == access.VerbWatch || !ref.Kind.Numbered():
	case ref.Tenant == "":
		r.Tenant = ref.Name
	default:
		r.Namespace = ref.Name
	}
	return r
}

// ListOne returns the request to list the versions or the status of exactly one record.
func ListOne(ref registry.Ref) access.Request {
	r := About(access.VerbGet, ref)
	r.Verb, r.Match = access.VerbList, access.MatchName
	return r
}

// InstancesOf returns the request to list the instances of a service.
func InstancesOf(tenant, namespace, service string) access.Request {
	return On(access.VerbList, access.KindInstance, tenant, namespace, service+"/")
}

// DecideAll authorizes requests in order, and returns the first denial.
func (c *Caller) DecideAll(requests []access.Request) error {
	for _, r := range requests {
		if err := c.Decide(r); err != nil {
			return err
		}
	}
	return nil
}

// tenantWide returns the request for a verb on a policy whose target is the tenant. Such a policy is
// stored in the namespace `default`, but applies to all namespaces.
func tenantWide(verb access.Verb, ref registry.Ref) access.Request {
	return access.Request{Verb: verb, Kind: ref.Kind, Tenant: ref.Tenant, Name: ref.Name}
}

// toServeKey returns the permissions to send the private key of a certificate to a gateway of another namespace.
// With them, the caller could do the same within the certificate's namespace.
func toServeKey(certificate registry.Ref, gateway string) []access.Request {
	return []access.Request{About(access.VerbPut, certificate), On(access.VerbPut, record.KindGateway, certificate.Tenant, certificate.Namespace, gateway)}
}

// toForward returns the permissions to expose the services of other namespaces through the listeners of a gateway.
func toForward(own registry.NamespaceKey, g *pb.Gateway) (all []access.Request) {
	for _, l := range g.GetListeners() {
		for _, f := range l.GetForward() {
			for _, b := range f.GetBackends() {
				if namespace := b.GetNamespace(); namespace != "" && namespace != own.Namespace {
					all = append(all, On(access.VerbDiscover, access.KindService, own.Tenant, namespace, b.GetService()))
				}
			}
		}
	}
	return all
}

// Implied returns the permissions that the content of a record requires in addition to a verb on the
// record itself, because the record reaches beyond its namespace. m may be nil.
func Implied(p *access.Principal, verb access.Verb, ref registry.Ref, m proto.Message) (all []access.Request) {
	switch m := m.(type) {
	case *pb.Gateway: // its proxies receive the routes and services that it serves
		for _, in := range registry.ServedNamespaces(ref.NamespaceKey, m) {
			all = append(all, On(access.VerbList, access.KindRoute, in.Tenant, in.Namespace, ""),
				On(access.VerbList, access.KindService, in.Tenant, in.Namespace, ""))
		}
		for _, name := range registry.GuestCertificates(m) {
			all = append(all, toServeKey(registry.CertificateRef(ref.NamespaceKey, name), ref.Name)...)
		}
		all = append(all, toForward(ref.NamespaceKey, m)...)
	case *pb.Route: // it exposes its backends, and its warnings describe them
		reach := func(namespace, service string) {
			if namespace != "" && namespace != ref.Namespace {
				all = append(all, On(access.VerbDiscover, access.KindService, ref.Tenant, namespace, service))
			}
		}
		for _, b := range m.GetBackends() {
			reach(b.GetNamespace(), b.GetService())
		}
		for _, to := range m.GetMirrors() {
			reach(to.GetNamespace(), to.GetService())
		}
		reach(m.GetMirror().GetNamespace(), m.GetMirror().GetService())
	case *pb.Access: // its proxies call the service, and try credentials against the consumers
		if x := m.GetExternal(); x.GetNamespace() != "" && x.GetNamespace() != ref.Namespace {
			all = append(all, On(access.VerbDiscover, access.KindService, ref.Tenant, x.GetNamespace(), x.GetService()))
		}
		if namespace := m.GetConsumerNamespace(); namespace != "" && namespace != ref.Namespace {
			all = append(all, On(access.VerbDiscover, access.KindConsumer, ref.Tenant, namespace, ""))
		}
	case *pb.Transform: // it publishes a page of the service without the policies of that
		for _, page := range m.GetErrorPages() {
			if namespace := page.GetFrom().GetNamespace(); namespace != "" && namespace != ref.Namespace {
				all = append(all, On(access.VerbPut, access.KindRoute, ref.Tenant, namespace, ""))
			}
		}
	case *pb.Webhook: // its receiver sees what these watches would show
		for _, kind := range registry.SelectedKinds(m) {
			all = append(all, On(access.VerbWatch, registry.KindOf(kind).Watch.Access, ref.Tenant, ref.Namespace, m.GetPrefix()))
		}
	case *pb.Instance: // it opens ports of that service's sidecar
		if m.GetIdentity() != "" {
			_, id, _ := strings.Cut(ref.Name, "/")
			all = append(all, On(verb, access.KindInstance, ref.Tenant, ref.Namespace, registry.InstanceName(m.GetIdentity(), id)))
		}
	case *pb.Discovery:
		all = impliedByDiscovery(ref, m)
	case *pb.Secret:
		for _, name := range secretspec.Exposes(m) {
			all = append(all, On(access.VerbReveal, record.KindSecret, ref.Tenant, ref.Namespace, name))
		}
	}
	traffic, ok := m.(registry.TrafficPolicy)
	if ok && traffic.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_TENANT && ref.Namespace == registry.DefaultNamespace {
		all = append(all, tenantWide(verb, ref))
	}
	if ref.Kind == record.KindFrontend && (m != nil || verb == access.VerbPut || verb == access.VerbDelete) {
		// It captures addresses for the callers in all namespaces.
		all = append(all, tenantWide(verb, ref))
	}
	if verb == access.VerbPut && ref.Kind == record.KindInstance && ref.Namespace == registry.DefaultNamespace && strings.HasPrefix(ref.Name, access.AuthService+"/") {
		// This instance receives the credentials of all end users of the tenant and decides who gets
		// in. p.Namespace is set only for an entry of a certificate list that names a namespace.
		all = append(all, access.Request{
			Verb: access.VerbDiscover, Kind: access.KindConsumer, Tenant: ref.Tenant, Namespace: p.Namespace, Match: access.MatchPrefix,
		})
	}
	return all
}

// onInstances returns the request for a verb on the instances with a prefix, in the namespace of a record.
func onInstances(verb access.Verb, ref registry.Ref, prefix string) access.Request {
	return access.Request{Verb: verb, Kind: access.KindInstance, Tenant: ref.Tenant, Namespace: ref.Namespace, Name: prefix, Match: access.MatchPrefix}
}

// impliedByDiscovery returns the permissions for what a provider does on behalf of its writer.
func impliedByDiscovery(ref registry.Ref, m *pb.Discovery) (all []access.Request) {
	all = append(all, onInstances(access.VerbPut, ref, m.GetServicePrefix()), onInstances(access.VerbDelete, ref, m.GetServicePrefix()))
	for _, pattern := range m.GetConsul().GetRegister() {
		prefix, _, wild := strings.Cut(pattern, "*")
		if !wild {
			prefix += "/"
		}
		all = append(all, onInstances(access.VerbList, ref, prefix))
	}
	for _, name := range discoveryspec.Secrets(m) {
		all = append(all, On(access.VerbReveal, record.KindSecret, ref.Tenant, ref.Namespace, name))
	}
	if m.GetKubernetes().GetInCluster() { // the service account belongs to the servers, not to a tenant
		all = append(all, access.Request{Verb: access.VerbPut, Kind: record.KindDiscovery, Match: access.MatchPrefix})
	}
	return all
}

// Replaced returns the permission that a verb on a record requires because of its stored version,
// and false if there is none.
func Replaced(v *registry.View, verb access.Verb, ref registry.Ref) (access.Request, bool) {
	if ref.Kind == record.KindDiscovery && (verb == access.VerbPut || verb == access.VerbDelete) {
		if d, ok := v.Discovery(ref.NamespaceKey, ref.Name); ok { // both can remove what it has imported
			return onInstances(access.VerbDelete, ref, d.Message.GetServicePrefix()), true
		}
	}
	return tenantWide(verb, ref), v.IsForTenant(ref) || ref.Kind == record.KindFrontend && verb == access.VerbDelete
}

// mayWrite authorizes a verb on a record with some content, but not against its stored version.
func mayWrite(c *Caller, verb access.Verb, ref registry.Ref, m proto.Message) error {
	if err := c.Decide(About(verb, ref)); err != nil {
		return err
	}
	return mayImply(c, verb, ref, m)
}

func mayImply(c *Caller, verb access.Verb, ref registry.Ref, m proto.Message) error {
	if g, ok := m.(*pb.Gateway); ok && c.Forwarded() {
		served := registry.ServedNamespaces(ref.NamespaceKey, g)
		if i := slices.IndexFunc(served, func(in registry.NamespaceKey) bool { return in.Tenant != ref.Tenant }); i >= 0 {
			return fault.Field("gateway.serves", "refers to tenant %q, and that name may identify a different tenant in this region", served[i].Tenant).
				WithHint("send the gateway directly to a server of this region; a namespace that survives its region cannot have such a gateway")
		}
	}
	return c.DecideAll(Implied(&c.Principal, verb, ref, m))
}

// mayReplace authorizes a verb against the version of a record that a view has.
func mayReplace(c *Caller, v *registry.View, verb access.Verb, ref registry.Ref) error {
	if r, needed := Replaced(v, verb, ref); needed {
		return c.Decide(r)
	}
	return nil
}

// MayWrite authorizes the write of one item, as the call of its kind does.
func MayWrite(c *Caller, v *registry.View, x registry.Item) error {
	if err := mayWrite(c, access.VerbPut, x.Ref, x.Message); err != nil {
		return err
	}
	if in, ok := x.Message.(*pb.Namespace); ok {
		_, err := maySetVaultGrants(c, v, x.Ref, in)
		return err
	}
	return mayReplace(c, v, access.VerbPut, x.Ref)
}

// MayRehearse authorizes a dry run of the write of an item. It reveals no more than the write itself,
// so either `get` or `put` is enough.
func MayRehearse(c *Caller, x registry.Item) error {
	verb := access.VerbPut
	if !c.Principal.Allows(About(verb, x.Ref)) && c.Principal.Allows(About(access.VerbGet, x.Ref)) {
		verb = access.VerbGet
	}
	if err := c.Decide(About(verb, x.Ref)); err != nil || x.Kind == record.KindInstance {
		return err
	}
	return mayImply(c, verb, x.Ref, x.Message)
}

// dependsOnStored reports whether the caller's permission for a verb on a record depends on what is
// stored under its name: it must not be a policy for the whole tenant, or a discovery resource whose
// instances the caller may not delete.
func dependsOnStored(c *Caller, verb access.Verb, ref registry.Ref) bool {
	if ref.Kind == record.KindDiscovery {
		return !c.Principal.Allows(onInstances(access.VerbDelete, ref, ""))
	}
	return ref.Namespace == registry.DefaultNamespace && registry.IsTrafficKind(ref.Kind) && !c.Principal.Allows(tenantWide(verb, ref))
}

// Replacing wraps a build so that it also authorizes a verb against the stored versions of records.
// The operation fails if one of them changes between the decision and the commit.
func Replacing(c *Caller, verb access.Verb, build Build, refs ...registry.Ref) Build {
	return func(v *registry.View) (record.Op, error) {
		for _, ref := range refs {
			if err := mayReplace(c, v, verb, ref); err != nil {
				return record.Op{}, err
			}
		}
		op, err := build(v)
		for _, ref := range refs {
			if err == nil && dependsOnStored(c, verb, ref) {
				err = registry.PinPolicy(v, op.Txn, ref)
			}
		}
		return op, err
	}
}

// replace writes or deletes one record, with the checks that depend on the stored state.
func (w *Writes) replace(ctx context.Context, c *Caller, verb access.Verb, ref registry.Ref, build Build) (op record.Op, res record.Result, err error) {
	if !dependsOnStored(c, verb, ref) {
		return w.reviewed(ctx, c, ref.Kind, build)
	}
	for range conflictRetries {
		if err = w.reads.CatchUp(ctx); err != nil {
			break
		}
		op, res, err = w.Put(ctx, Replacing(c, verb, build, ref))
		if !fault.Is(err, fault.Conflict) && !fault.Is(err, fault.Exists) {
			break
		}
	}
	return op, res, err
}

// contentOf returns the message of a resource if its kind can imply further permissions.
func contentOf(kind record.Kind, in *pb.Resource) proto.Message {
	if kind == record.KindConfig { // the most frequent write skips the reflection
		return nil
	}
	m, _ := registry.ResourceRecord(in).(proto.Message)
	return m
}
