package main

import (
	"supercluster/api/server"
	"supercluster/region/noderpc"
)

// openProxy applies tenant quotas to xDS streams. Streams arrive through the API, so it is assembled.
func (p *process) openProxy(tenant string) (release func(), err error) {
	return p.api.OpenProxy(tenant)
}

// handleTenantLoad lets other nodes ask what a tenant uses on this one.
func (p *process) handleTenantLoad() {
	p.region.Handle(noderpc.TenantLoad, p.byAPI((*server.Server).HandleTenantLoad))
}
