package shaper

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/quic-go/quic-go/testutils/simnet"

	"supercluster/test/testutil/bubble"
)

func TestSocket_Order(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		sim := &simnet.Simnet{Router: &simnet.PerfectRouter{}}
		bare := func(host byte) net.PacketConn {
			return sim.NewEndpoint(&net.UDPAddr{IP: net.IPv4(1, 0, 0, host), Port: 9000}, simnet.NodeBiDiLinkSettings{})
		}
		far := bare(2)
		var late time.Duration
		near := New(bare(1), func(net.Addr) (bool, time.Duration) { return false, late })
		defer sim.Close()
		send := func(i int, delay time.Duration) {
			late = delay
			if _, err := near.WriteTo(fmt.Append(nil, i), far.LocalAddr()); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 20 {
			send(i, 10*time.Millisecond)
		}
		send(20, 20*time.Millisecond)
		send(21, 15*time.Millisecond)
		send(22, 5*time.Millisecond)
		b := make([]byte, 10)
		for i, want := range []int{22, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 21, 20} {
			n, _, err := far.ReadFrom(b)
			if got := string(b[:n]); err != nil || got != fmt.Sprint(want) {
				t.Fatalf("datagram %d is %s, not %d", i, got, want)
			}
		}
		for i := range maxDelayed + 100 { // only maxDelayed datagrams are kept
			send(i, time.Hour)
		}
		if n := near.Dropped(); n != 100 {
			t.Errorf("%d datagrams were dropped", n)
		}
		near.Close()
		near.Close()
		far.Close()
	})
}
