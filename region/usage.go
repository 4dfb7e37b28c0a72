package region

import (
	"supercluster/region/record"
	"supercluster/region/state"
)

// Quota returns the limits of a tenant and what it stores, as this node has them. For a tenant
// without limits it reads all of the tenant's records.
func (r *Region) Quota(tenant uint32) (record.Quota, record.Usage, error) {
	rows, release, err := r.Pin()
	if err != nil {
		return record.Quota{}, record.Usage{}, err
	}
	defer release()
	n, _, err := state.Count(rows, tenant, 0)
	if err == nil && !n.HasQuota() {
		n.Usage, err = state.Measure(rows, tenant)
	}
	return n.Quota, n.Usage, err
}
