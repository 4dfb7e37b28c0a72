package registry

import (
	"cmp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// ControllerMetadata is the metadata key with which the Kubernetes controller marks its records.
const ControllerMetadata = "supercluster.io/controller"

// DeselectedMetadata marks an instance whose pod got its identity from a Kubernetes Service that no longer selects it.
const DeselectedMetadata = "supercluster.io/deselected"

// DefaultServiceMetadata is "true" for an instance with another identity whose default port gets the calls without a server name,
// such as those of gRPC clients. It has no effect if the sidecar also has an instance of the service that it runs as.
const DefaultServiceMetadata = "supercluster.io/default-service"

// IsDefaultService reports whether an instance has [DefaultServiceMetadata] and a default port that is not TCP.
func IsDefaultService(s *ServiceView, i *InstanceView) bool {
	if i.Instance.GetMetadata()[DefaultServiceMetadata] != "true" {
		return false
	}
	protocol, _ := s.Protocol("")
	return protocol != pb.Protocol_PROTOCOL_TCP && i.Instance.GetPort() != 0
}

// IdentityOf returns the service that the sidecar of an instance runs as.
func IdentityOf(in *pb.Instance) string { return cmp.Or(in.GetIdentity(), in.GetService()) }

// PortNumbers returns the distinct port numbers of an instance, in order.
func PortNumbers(s *ServiceView, i *InstanceView) (all []uint16) {
	for _, name := range append([]string{""}, s.Ports()...) {
		if number, ok := s.Port(i, name); ok && number != 0 {
			all = append(all, number)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// OtherIdentities returns the services, other than itself, that the sidecars of a service's instances run as, in order.
func OtherIdentities(s *ServiceView) (all []string) {
	if s.Mesh.Borrowed == 0 {
		return nil
	}
	for _, i := range s.Instances {
		if name := i.Instance.GetIdentity(); name != "" && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}

// BorrowersOf returns the instances that the sidecar of a local instance serves for other services than the one that it runs as.
func BorrowersOf(v *View, i *InstanceView) (all []*InstanceView) {
	for other := range v.InstancesAt(i.Key.Service.In(), i.Instance.GetAddress()) {
		if other.Key.IsLocal() && other.Instance.GetIdentity() != "" && sameSidecar(other.Instance, i.Instance) {
			all = append(all, other)
		}
	}
	return all
}

// BorrowingIn returns the services of a namespace with instances whose sidecars run as other services.
func BorrowingIn(v *View, in NamespaceKey) (all []ServiceKey) {
	for s := range v.Services(in.Tenant, in.Namespace) {
		if s.Mesh.Borrowed > 0 {
			all = append(all, s.Key)
		}
	}
	return all
}

// ServedBy returns the service that a local sidecar runs as, followed by those of the candidates that it also serves.
func ServedBy(v *View, candidates []ServiceKey, identity ServiceKey, id string) []ServiceKey {
	all := []ServiceKey{identity}
	for _, k := range candidates {
		if i, ok := v.Instance(k.Instance(id)); ok && i.Instance.GetIdentity() == identity.Name {
			all = append(all, k)
		}
	}
	return all
}

// sameSidecar reports whether two instances at one address have the same sidecar.
func sameSidecar(a, b *pb.Instance) bool {
	return a.GetId() == b.GetId() && IdentityOf(a) == IdentityOf(b) && a.GetSidecarPort() == b.GetSidecarPort()
}

// normalIdentity checks the identity of an instance, and removes one that is the default.
func normalIdentity(out *pb.Instance) error {
	const field = "instance.identity"
	switch {
	case out.GetIdentity() == "":
		return nil
	case out.GetSidecarPort() == 0:
		return fault.Field(field, "requires `sidecar_port`")
	case out.GetIdentity() == out.GetService():
		out.Identity = ""
		return nil
	}
	return valid.UnreservedLabel(field, out.GetIdentity())
}
