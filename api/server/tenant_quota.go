package server

import "context"

// OpenProxy counts an xDS stream toward the quota of a tenant until release is called, or rejects it.
func (s *Server) OpenProxy(tenant string) (release func(), err error) {
	return s.core.Tenants.OpenProxy(tenant)
}

// HandleTenantLoad serves noderpc.TenantLoad.
func (s *Server) HandleTenantLoad(ctx context.Context, from string, payload []byte) ([]byte, error) {
	return s.native.HandleTenantLoad(ctx, from, payload)
}
