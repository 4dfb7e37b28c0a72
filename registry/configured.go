package registry

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/region/record"
)

// ProxyRecord is a record that says how proxies are configured: a route, a gateway, a certificate, a traffic policy or the definition of a
// service.
type ProxyRecord struct {
	Ref
	Message proto.Message // with tenant, namespace and name; never changed
	Policy  *PolicyView   // nil if it is no traffic policy
}

// ProxyKinds lists the kinds of these records.
func ProxyKinds() []record.Kind {
	return append(TrafficKinds(), record.KindRoute, record.KindGateway, record.KindCertificate, record.KindService)
}

// ProxyRecords lists those of some kinds in a namespace, by kind and name.
func (v *View) ProxyRecords(in NamespaceKey, kinds []record.Kind) []ProxyRecord {
	var all []ProxyRecord
	for _, kind := range kinds {
		ref := Ref{NamespaceKey: in, Kind: kind}
		if kind == record.KindService {
			for s := range v.Services(in.Tenant, in.Namespace) {
				if ref.Name = s.Key.Name; s.Definition != nil {
					all = append(all, ProxyRecord{ref, s.Definition, nil})
				}
			}
			continue
		}
		for p := range policies[policyView](v, kind, in.Tenant, in.Namespace) {
			m := p.message()
			ref.Name = m.GetName()
			traffic, _ := p.(*PolicyView)
			all = append(all, ProxyRecord{ref, m, traffic})
		}
	}
	slices.SortStableFunc(all, func(a, b ProxyRecord) int { return strings.Compare(a.Kind.Name(), b.Kind.Name()) })
	return all
}

// WrittenAt gives the revision at which such a record was written last; 0: there is none.
func (v *View) WrittenAt(r Ref) uint64 {
	if r.Kind == record.KindService {
		if s, ok := v.Service(r.Service(r.Name)); ok {
			return s.DefinitionMeta.ModifyRevision
		}
		return 0
	}
	if p, ok := findPolicy[policyView](v, r.Kind, r.Tenant, r.Namespace, r.Name); ok {
		return p.writtenAt()
	}
	return 0
}

func (m Meta) writtenAt() uint64 { return m.ModifyRevision }
