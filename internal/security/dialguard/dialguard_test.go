package dialguard

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"supercluster/internal/base/fault"
)

// This test only evaluates addresses. It connects to none of them.
func TestCheck_Loopback(t *testing.T) {
	tenant, operator := Guard{DenyLoopback: true, AllowLinkLocal: true}, Guard{}
	for _, text := range []string{
		"127.0.0.1", "127.255.0.9", "::1", "::1%lo", "::ffff:127.0.0.1", "::127.0.0.1", "64:ff9b::7f00:1", "0.0.0.1",
	} {
		addr := netip.MustParseAddr(text)
		if err := tenant.Check(addr); !fault.Is(err, fault.Denied) {
			t.Errorf("a tenant may connect to %s: %v", text, err)
		}
		if err := operator.Check(addr); err != nil {
			t.Errorf("an operator may not connect to %s: %v", text, err)
		}
	}
	for _, text := range []string{"0.0.0.0", "::", "::ffff:0.0.0.0"} {
		if err := tenant.Check(netip.MustParseAddr(text)); !fault.Is(err, fault.Denied) {
			t.Errorf("a tenant may connect to %s: %v", text, err)
		}
	}
	for _, text := range []string{"192.0.2.1", "2001:db8::1", "::ffff:192.0.2.1", "64:ff9b::c000:201"} {
		if err := tenant.Check(netip.MustParseAddr(text)); err != nil {
			t.Errorf("a tenant may not connect to %s: %v", text, err)
		}
	}
}

func TestDialer_ChecksTheResolvedAddress(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for _, host := range []string{"127.0.0.1", "localhost"} {
		address := net.JoinHostPort(host, port)
		conn, err := Guard{}.Dialer().DialContext(t.Context(), "tcp4", address)
		if err != nil {
			t.Fatalf("without the restriction: %v", err)
		}
		_ = conn.Close()
		_, err = Guard{DenyLoopback: true}.Dialer().DialContext(t.Context(), "tcp4", address)
		if denied := (*fault.Error)(nil); !errors.As(err, &denied) || denied.Kind != fault.Denied {
			t.Errorf("dialing %s: %v", address, err)
		}
	}
}
