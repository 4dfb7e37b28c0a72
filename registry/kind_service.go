package registry

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
	"supercluster/xds/vip"
)

// PutServiceOp writes the definition of a service. expect 0 does not check the revision.
func PutServiceOp(v *View, in *pb.Service, expect uint64, w Write) (record.Op, *pb.Service, error) {
	if err := w.check(); err != nil {
		return record.Op{}, nil, err
	}
	if in == nil {
		return record.Op{}, nil, fault.Field("service", "is missing")
	}
	k, ids, err := v.resolve("service", in.GetTenant(), in.GetNamespace())
	if err != nil {
		return record.Op{}, nil, err
	}
	out := proto.CloneOf(in)
	out.Tenant, out.Namespace, out.Meta, out.Source = k.Tenant, k.Namespace, nil, nil
	if err := normalService(out); err != nil {
		return record.Op{}, nil, err
	}
	if err := fitsIntentions(v, k.Service(out.GetName()), out); err != nil {
		return record.Op{}, nil, err
	}
	if s, ok := v.Service(k.Service(out.GetName())); ok {
		for _, i := range s.Local() {
			if port := definedAsSidecarPort(out, i.Instance); port != nil {
				return record.Op{}, nil, fault.Field("service.ports", "port %q (%d) is the sidecar port of instance %q", port.GetName(), port.GetPort(), i.Key.ID)
			}
		}
	}
	op, err := putPlaced(ids, record.KindService, out.GetName(), out, expect, w)
	return op, out, err
}

// definedAsSidecarPort returns the port of a definition that has the number of an instance's sidecar port.
func definedAsSidecarPort(s *pb.Service, in *pb.Instance) *pb.Port {
	for _, p := range s.GetPorts() {
		if _, own := in.GetPorts()[p.GetName()]; !own && p.GetPort() != 0 && p.GetPort() == in.GetSidecarPort() {
			return p
		}
	}
	return nil
}

// checkSidecarPort rejects a sidecar port that the service's definition or another instance uses. It
// looks only at one namespace, so that no namespace can block or discover the addresses of another.
func checkSidecarPort(v *View, k ServiceKey, was *InstanceView, in *pb.Instance) error {
	const field = "instance.sidecar_port"
	port := in.GetSidecarPort()
	if port == 0 {
		return nil
	}
	if s, ok := v.Service(k); ok {
		if p := definedAsSidecarPort(s.Definition, in); p != nil {
			return fault.Field(field, "must differ from the service's port %q (%d)", p.GetName(), port)
		}
	}
	if was != nil && was.Instance.GetSidecarPort() == port && was.Instance.GetAddress() == in.GetAddress() {
		return nil
	}
	for other := range v.InstancesAt(k.In(), in.GetAddress()) {
		s, _ := v.Service(other.Key.Service)
		if other != was && other.Key.IsLocal() && !sameSidecar(other.Instance, in) && s.occupies(other, port) {
			return fault.Field(field, "port %d of %s is already used by instance %q of service %q", port, in.GetAddress(), other.Key.ID, s.Key.Name).
				WithHint("give each sidecar on a host its own port, or deregister the other instance")
		}
	}
	return nil
}

// checkProxyless rejects a new proxyless instance of a service whose protocol rules out gRPC. One that is
// registered already may register again, so that a wrong definition does not remove it.
func checkProxyless(v *View, k ServiceKey, was *InstanceView, in *pb.Instance) error {
	s, ok := v.Service(k)
	if !ok || !in.GetProxyless() || was != nil && was.Instance.GetProxyless() {
		return nil
	}
	if name := protocolWithoutGRPC(s.Definition); name != "" {
		return fault.Field("instance.proxyless", "needs a gRPC service, but service %q has the protocol %s", k.Name, name).
			WithHint("set the protocol of the service to grpc")
	}
	return nil
}

// ProxylessWarnings warns if the protocol of a definition does not fit the service's proxyless instances.
func ProxylessWarnings(v *View, m *pb.Service) []string {
	s, ok := v.Service(ServiceOf(m.GetTenant(), m.GetNamespace(), m.GetName()))
	if name := protocolWithoutGRPC(m); ok && s.Mesh.Proxyless > 0 && name != "" {
		return []string{"the service has proxyless instances, which are gRPC servers, so calls from Envoy can fail with the protocol " + name + ": set it to grpc"}
	}
	return nil
}

// protocolWithoutGRPC returns the name of a definition's protocol if that is http or tcp.
func protocolWithoutGRPC(m *pb.Service) string {
	return map[pb.Protocol]string{pb.Protocol_PROTOCOL_HTTP: "http", pb.Protocol_PROTOCOL_TCP: "tcp"}[m.GetProtocol()]
}

// occupies reports whether an instance or its sidecar listens on a port. An instance that is draining or
// has failed a check does not count, because its replacement may have been given the same address.
func (s *ServiceView) occupies(i *InstanceView, port uint32) bool {
	failed := slices.ContainsFunc(i.Status, func(c *pb.CheckStatus) bool { return c.GetHealth() == pb.Health_HEALTH_CRITICAL })
	if _, maintenance := i.Maintenance(); failed && !maintenance || i.Instance.GetDraining() {
		return false
	}
	return i.Instance.GetSidecarPort() == port || slices.ContainsFunc(append(s.Ports(), ""), func(name string) bool {
		number, _ := s.Port(i, name)
		return uint32(number) == port
	})
}

func normalService(out *pb.Service) error {
	if err := takeRemovals(record.KindService, out); err != nil {
		return err
	}
	if err := valid.UnreservedLabel("service.name", out.GetName()); err != nil {
		return err
	}
	if err := protocol("service.protocol", out.GetProtocol()); err != nil {
		return err
	}
	if _, ok := pb.ProxyProtocol_name[int32(out.GetProxyProtocol())]; !ok {
		return fault.Field("service.proxy_protocol", "%d is not a version of the PROXY protocol", out.GetProxyProtocol()).WithHint("use v1 or v2")
	}
	if out.GetIdleTimeout() != nil {
		if err := valid.Duration("service.idle_timeout", &out.IdleTimeout, 0, policy.MinBackendIdle, policy.MaxBackendIdle); err != nil {
			return err
		}
	}
	if n := len(out.GetPorts()); n > maxPorts {
		return fault.Field("service.ports", "has %d ports, the limit is %d", n, maxPorts)
	}
	at := make(map[string]int, len(out.GetPorts()))
	for i, p := range out.GetPorts() {
		field := valid.Indexed("service.ports", i)
		if err := valid.Label(field+".name", p.GetName()); err != nil {
			return err
		}
		if first, twice := at[p.GetName()]; twice {
			return fault.Field(field+".name", "%q is already the name of %s", p.GetName(), valid.Indexed("service.ports", first))
		}
		at[p.GetName()] = i
		// 0 leaves the number to each instance.
		if p.GetPort() > 65535 {
			return valid.Port(field+".port", p.GetPort())
		}
		if err := protocol(field+".protocol", p.GetProtocol()); err != nil {
			return err
		}
	}
	if err := valid.Metadata("service.metadata", out.GetMetadata()); err != nil || out.GetTls() == nil {
		return err
	}
	err := policy.NormalizeTLS("service.tls", out.GetTls())
	defaultTLS(out)
	return err
}

func protocol(field string, p pb.Protocol) error {
	if _, ok := pb.Protocol_name[int32(p)]; !ok {
		return fault.Field(field, "%d is not a valid protocol", p).WithHint("use http, http2, grpc or tcp")
	}
	return nil
}

// putPlaced is the transaction of a put with a guard.
func putPlaced(ids namespaceIDs, kind record.Kind, name string, m proto.Message, expect uint64, w Write) (record.Op, error) {
	value, err := encode(m)
	if err != nil {
		return record.Op{}, err
	}
	key := ids.key(kind, name)
	compare, otherwise := expecting(key, expect)
	return w.txn(ids.tenant, record.ShardData, compare, []record.TxnOp{put(key, value)}, otherwise), nil
}

// defaultTLS fills in the CA and the expected certificate name of a service. The name defaults to
// the one that clients look up.
func defaultTLS(s *pb.Service) {
	t := s.GetTls()
	if t == nil || t.GetInsecureSkipVerify() {
		return
	}
	t.Ca, t.Name = cmp.Or(t.GetCa(), policy.SystemCA), cmp.Or(t.GetName(), defaultTLSName(s.GetNamespace(), s.GetName()))
}

func defaultTLSName(namespace, service string) string {
	if namespace == "" || namespace == DefaultNamespace {
		return service
	}
	return service + "." + namespace
}

// AcceptsHostNames reports whether an instance with a host name may have a certificate for that name instead of
// t.Name. That is so unless the service asks for another name than its own, which is stored as the default.
func AcceptsHostNames(namespace, service string, t *pb.BackendTLS) bool {
	return t != nil && (t.GetName() == "" || t.GetName() == defaultTLSName(namespace, service))
}

// SendsHostNames reports whether connections to such an instance have its host as the server name. That is only so for
// the URLs of a route's `to`: the instances of other services may select their certificate by the service's name.
func SendsHostNames(s *pb.Service) bool {
	return s.GetMetadata()[RouteMark] != "" && s.GetTls().GetSni() == ""
}

// IsServerName reports whether a host name can be sent as SNI. Some servers reject an underscore, as containers have.
func IsServerName(host string) bool { return !strings.Contains(host, "_") }

// VirtualAddresses returns the index of the services' virtual addresses. It must not be modified.
func VirtualAddresses(v *View) *vip.Table { return v.virtual }

// FrontendView is a frontend of a service as the view shows it.
type FrontendView = RecordView[*pb.Frontend]

// TenantFrontends returns the frontends of a tenant, by namespace and name.
func TenantFrontends(v *View, tenant string) (all []*FrontendView) {
	for ns := range v.Namespaces(tenant) {
		all = slices.AppendSeq(all, policies[*FrontendView](v, record.KindFrontend, tenant, ns.GetName()))
	}
	return all
}

// Frontend returns a frontend by its name.
func (v *View) Frontend(in NamespaceKey, name string) (*FrontendView, bool) {
	return findPolicy[*FrontendView](v, record.KindFrontend, in.Tenant, in.Namespace, name)
}

func frontendKind() Kind {
	return placedKind[*pb.Frontend]{
		kind: record.KindFrontend, event: pb.Kind_KIND_FRONTEND, words: Words{"frontend", "frontend", "frontends", nil}, normal: policy.NormalizeFrontend,
	}.row()
}
