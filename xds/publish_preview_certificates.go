package xds

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/resources"
)

// plannable returns the records that a plan depends on, and notes the certificates.
func (q *preview) plannable(v *registry.View, records []*pb.Resource) []*pb.Resource {
	return slices.DeleteFunc(slices.Clone(records), func(r *pb.Resource) bool {
		c := r.GetCertificate()
		if c == nil {
			return false
		}
		in := registry.NamespaceOf(c.GetTenant(), c.GetNamespace())
		if old, ok := v.Certificate(in, c.GetName()); !ok || c.GetAcme() == nil && old.Message.GetChain() != c.GetChain() || c.GetKey() != "" {
			q.certificates = append(q.certificates, registry.CertificateRef(in, c.GetName()))
		}
		return true
	})
}

// visitCertificates visits the changed certificates that the listeners of a client name.
func (q *preview) visitCertificates(s *session, visit func(kind, name string)) {
	own := s.client.namespace
	for _, c := range q.certificates {
		for _, name := range []string{c.Name, c.Namespace + "/" + c.Name, c.Tenant + "/" + c.Namespace + "/" + c.Name} {
			secret, missing := resources.CertificateName(own.Namespace, name), resources.CertificateName(own.Namespace, name+notUsable)
			if registry.CertificateRef(own, name) == c && (s.serves(secret) || s.serves(missing)) {
				visit("certificate", c.Name)
			}
		}
	}
}
