package xds

import "context"

// chargeTenant counts the stream toward the proxy quota of a tenant until the stream ends.
func (st *stream) chargeTenant(tenant string) error {
	open := st.server.cfg.OpenProxy
	if open == nil {
		return nil
	}
	release, err := open(tenant)
	if err != nil {
		st.server.stats.refused.Add(1)
		return err
	}
	context.AfterFunc(st.grpc.Context(), release)
	return nil
}
