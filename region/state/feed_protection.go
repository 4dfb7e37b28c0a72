package state

import (
	"bytes"
	"encoding/binary"
	"slices"

	"supercluster/region/record"
)

// The rules in this file decide what Apply retains, so they change only with a feature level.

var (
	// routePolicies can apply to a route. A transform can remove headers or reject requests.
	routePolicies = []record.Kind{record.KindAccess, record.KindWAF, record.KindLimit, record.KindTransform}
	meshPolicies  = []record.Kind{record.KindIntention, record.KindMesh}
)

// The protobuf fields with which a record protects something without a policy.
const (
	serviceTLS    = 8
	routeRedirect = 12
	routeAnswer   = 13
)

// IsPolicy reports whether the records of a kind are always retained.
func IsPolicy(k record.Kind) bool {
	return slices.Contains(routePolicies, k) || slices.Contains(meshPolicies, k) || k == record.KindFailover
}

// Retainable reports whether records of a kind can be retained. Consumers cannot: without one, its
// credentials are rejected, whereas a copy would keep accepting them after a revocation.
func Retainable(k record.Kind) bool {
	return k == record.KindService || k == record.KindRoute || k == record.KindGateway || IsPolicy(k)
}

// Protection decides which records are retained. It caches which kinds of policies the last tenant
// has, so use a new one after a write. The zero value is ready to use.
type Protection struct {
	tenant      uint32
	route, mesh bool
}

// Needs reports whether hiding a record could weaken a protection. Besides policies, that applies
// to what they act on: the requests of a hidden route fall to a broader one, and a service without
// its definition loses its protocol. Policies reach across namespaces, so any in the tenant counts.
func (p *Protection) Needs(r Reader, k record.Key, value []byte) (bool, error) {
	switch {
	case !Retainable(k.Kind):
		return false, nil
	case IsPolicy(k.Kind),
		k.Kind == record.KindService && bytesField(value, serviceTLS) != nil,
		k.Kind == record.KindRoute && (bytesField(value, routeRedirect) != nil || bytesField(value, routeAnswer) != nil):
		return true, nil
	}
	if p.tenant != k.Tenant {
		if err := p.load(r, k.Tenant); err != nil {
			return false, err
		}
	}
	return p.route || p.mesh && k.Kind == record.KindService, nil
}

// load reads the first record of each kind in each namespace of a tenant.
func (p *Protection) load(r Reader, tenant uint32) error {
	*p = Protection{tenant: tenant}
	from, _ := shardBounds(record.ShardData)
	from = binary.BigEndian.AppendUint32(from, tenant)
	return eachLiveRow(r, from, record.PrefixSuccessor(bytes.Clone(from)), 0, func(key, _ []byte) ([]byte, bool, error) {
		k, _, err := record.DecodeVersionKey(key)
		p.route, p.mesh = slices.Contains(routePolicies, k.Kind), p.mesh || slices.Contains(meshPolicies, k.Kind)
		return afterKind(k), !p.route, err
	})
}
