//go:build integration

package rotation

import (
	"net/netip"
	"testing"
)

// The filter is a pure function, so this test opens no connection.
func TestPermit(t *testing.T) {
	c := Config{IsServer: func(to netip.AddrPort) bool { return to.Port() == 1 }}
	for _, test := range []struct {
		address                          string
		tenantBound, loopbackOnly, allow bool
	}{
		{"127.0.0.1:2", false, true, true},
		{"192.0.2.1:2", true, false, true},
		{"127.0.0.1:2", true, false, false},
		{"127.0.0.1:1", false, false, false},
		{"192.0.2.1:2", false, true, false},
		{"[fe80::1]:2", false, false, false},
	} {
		if err := c.permit(test.address, test.tenantBound, test.loopbackOnly); (err == nil) != test.allow {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
