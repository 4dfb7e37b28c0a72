package rotation

import (
	"net"
	"syscall"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/dialguard"
)

// dialer returns a dialer that applies the address filter of webhooks, after name resolution.
func (j *job) dialer(loopbackOnly bool) *net.Dialer {
	return j.cfg.dialer(j.began.GetStatus().GetTenantBound(), loopbackOnly)
}

func (c *Config) dialer(tenantBound, loopbackOnly bool) *net.Dialer {
	return &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		return c.permit(address, tenantBound, loopbackOnly)
	}}
}

func (c *Config) permit(address string, tenantBound, loopbackOnly bool) error {
	to, err := dialguard.Guard{Who: "rotation", AllowLinkLocal: c.AllowLinkLocal, DenyLoopback: tenantBound}.Permit(address, c.IsServer)
	if err == nil && loopbackOnly && !to.Addr().IsLoopback() {
		return fault.New(fault.Denied, "rotation must not use http with %v: it is not a loopback address", to.Addr())
	}
	return err
}
