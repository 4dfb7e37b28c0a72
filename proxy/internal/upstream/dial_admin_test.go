package upstream

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"supercluster/xds/ir"
)

func TestDial_NotToTheAdminInterface(t *testing.T) {
	for admin, refused := range map[string]bool{"127.0.0.1": true, "0.0.0.0": true, "::": true, "127.0.0.2": false} {
		f, l := start(t), listen(t)
		f.Admin = netip.AddrPortFrom(netip.MustParseAddr(admin), l.Addr().(*net.TCPAddr).AddrPort().Port())
		c := f.put(ir.Cluster{}, "", at(l))
		conn, err := c.Pick(nil).Dial(t.Context(), nil)
		if err == nil {
			ok(t, conn.Close())
		}
		equal(t, admin, errors.Is(err, errAdmin), refused)
		equal(t, "connections", c.connections.Load(), 0)
	}
}
