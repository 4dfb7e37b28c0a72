//go:build integration

package dns

import (
	"net/netip"
	"strings"
	"testing"
)

// dig gets all records over TCP, since the response is too large for UDP.
func TestDig_FromAnotherMachine(t *testing.T) {
	reg := bigService(t, 20)
	s := New(Config{View: reg.View, RatePerSource: -1, Addr: "127.0.0.1:0", Trusted: []netip.Prefix{}})
	runServer(t, s)
	if out := dig(t, s, "big.service.sc.internal", "+ignore"); !strings.Contains(out, "flags: qr aa tc rd") {
		t.Errorf("over UDP:\n%s", out)
	}
	if got := strings.Fields(dig(t, s, "big.service.sc.internal", "+short")); len(got) != 20 {
		t.Errorf("dig has %d addresses of 20: %q", len(got), got)
	}
}
