package health

import (
	"net"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// answering serves UDP: it answers a datagram with "re:" and the datagram, unless that is "quiet".
func answering(t *testing.T) (addr string) {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		b := make([]byte, 2048)
		for {
			n, from, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			if got := string(b[:n]); got != "quiet" {
				_, _ = conn.WriteTo([]byte("re:"+got), from)
			}
		}
	}()
	t.Cleanup(func() {
		_ = conn.Close()
		<-done
	})
	return conn.LocalAddr().String()
}

func TestUDP(t *testing.T) {
	addr := answering(t)
	unused, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	closed := unused.LocalAddr().String()
	_ = unused.Close()
	for _, tt := range []struct {
		addr   string
		udp    *pb.UDPProbe
		want   pb.Health
		output string
	}{
		{addr, nil, passing, "response received"},
		{addr, &pb.UDPProbe{Send: "ping", Expect: "re:pi"}, passing, "response received"},
		{addr, &pb.UDPProbe{SendHex: "70696e67", Expect: "re:ping"}, passing, "response received"},
		{addr, &pb.UDPProbe{Send: strings.Repeat("x", 1024), Expect: "re:" + strings.Repeat("x", 1000)}, passing, "response received"},
		{addr, &pb.UDPProbe{Send: "a\nb", Expect: "pong"}, critical, `the response starts with "re:a\nb", expected "pong"`},
		{addr, &pb.UDPProbe{Send: "quiet"}, critical, "no response to 5 bytes within 100ms"},
		{addr, &pb.UDPProbe{Send: "quiet", OneWay: true}, passing, "sent, and no error within 100ms"},
		{addr, &pb.UDPProbe{Send: "ping", OneWay: true}, passing, "response received"},
		{closed, nil, critical, "nothing is listening on this port"},
		{closed, &pb.UDPProbe{OneWay: true}, critical, "nothing is listening on this port"},
	} {
		to := targetAt(tt.addr, pb.CheckType_CHECK_TYPE_UDP, "")
		to.udp = datagramOf(tt.udp)
		if strings.Contains(tt.output, "100ms") {
			to.timeout = 100 * time.Millisecond
		}
		if out := once(t, to); out.health != tt.want || !strings.Contains(out.output, tt.output) {
			t.Errorf("%v: %v %q, want %v and %q", tt.udp, out.health, out.output, tt.want, tt.output)
		}
	}
}

// TestUDP_Broadcast: a check reaches one machine, never all of a network.
func TestUDP_Broadcast(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.255.255.255:0") // the broadcast address of the loopback network, on Linux
	if err != nil {
		t.Skip("SKIP: this system has no broadcast address of its own: ", err)
	}
	defer conn.Close()
	if out := once(t, targetAt(conn.LocalAddr().String(), pb.CheckType_CHECK_TYPE_UDP, "")); !strings.Contains(out.output, "permission denied") {
		t.Errorf("%+v", out)
	}
}

// TestProbe_UnknownType: a check that this version does not know is never passing, whoever wrote it.
func TestProbe_UnknownType(t *testing.T) {
	if out := once(t, targetAt(answering(t), 99, "")); out.health != critical || !strings.Contains(out.output, "upgrade this node") {
		t.Errorf("%+v", out)
	}
}
