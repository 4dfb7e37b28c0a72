package dns

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	mdns "codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnstest"
	"codeberg.org/miekg/dns/dnsutil"

	pb "supercluster/api/gen/supercluster/v1"
)

// BenchmarkAnswer measures a response without the network.
func BenchmarkAnswer(b *testing.B) {
	for _, names := range []int{1, 1000, 10000} {
		s := newStore(b)
		packets := make([][]byte, names)
		for i := range names {
			name := fmt.Sprintf("web%d", i)
			s.register(three(name)...)
			packets[i] = pack(b, name+".service.sc.internal.", mdns.TypeA)
		}
		r := newResponder(b, s.View)
		b.Run(fmt.Sprintf("names=%d", names), func(b *testing.B) {
			b.ReportAllocs()
			work := newScratch()
			for i := 0; b.Loop(); i++ {
				if r.answer(work, packets[i%names], viaUDP) == nil {
					b.Fatal("no answer")
				}
			}
		})
	}
	s := example(b)
	r := newResponder(b, s.View)
	for name, kind := range map[string]uint16{"web.service.sc.internal.": mdns.TypeSRV, "none.service.sc.internal.": mdns.TypeA} {
		packet := pack(b, name, kind)
		b.Run(name+mdns.TypeToString[kind], func(b *testing.B) {
			b.ReportAllocs()
			work := newScratch()
			for b.Loop() {
				if r.answer(work, packet, viaUDP) == nil {
					b.Fatal("no answer")
				}
			}
		})
	}
}

func three(name string) []*pb.Instance {
	var ins []*pb.Instance
	for i := range 3 {
		ins = append(ins, &pb.Instance{Service: name, Id: fmt.Sprint(i), Address: fmt.Sprintf("10.0.0.%d", i+1), Port: 80})
	}
	return ins
}

func pack(b testing.TB, name string, kind uint16) []byte {
	return encode(b, question(name, kind))
}

// BenchmarkServer measures queries per second over loopback. For comparison it measures a server that only echoes packets
// with the same sockets and loops, and a server that uses a common DNS library with the same records.
func BenchmarkServer(b *testing.B) {
	s := newStore(b)
	s.register(three("web")...)
	packet := pack(b, "web.service.sc.internal.", mdns.TypeA)
	b.Run("echo", func(b *testing.B) {
		tcp, conns, err := listen("127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		defer tcp.Close()
		var wg sync.WaitGroup
		for _, c := range conns {
			wg.Go(func() { echo(c) })
		}
		load(b, tcp.Addr().String(), packet)
		for _, c := range conns {
			c.Close()
		}
		wg.Wait()
	})
	b.Run("ours", func(b *testing.B) {
		srv := serve(b, Config{View: s.View, RatePerSource: -1})
		load(b, srv.Addr(), packet)
	})
	b.Run("library", func(b *testing.B) {
		handler := func(_ context.Context, w mdns.ResponseWriter, q *mdns.Msg) {
			m := dnsutil.SetReply(new(mdns.Msg), q)
			m.Authoritative = true
			for i := range byte(3) {
				m.Answer = append(m.Answer, &mdns.A{Hdr: *q.Question[0].Header(), Addr: netip.AddrFrom4([4]byte{10, 0, 0, i + 1})})
			}
			_, _ = m.WriteTo(w)
		}
		stop, address, err := dnstest.UDPServer("127.0.0.1:0", func(s *mdns.Server) { s.Handler = mdns.HandlerFunc(handler) })
		if err != nil {
			b.Fatal(err)
		}
		defer stop()
		load(b, address, packet)
	})
}

func echo(c *net.UDPConn) {
	buf := make([]byte, maxQuery)
	for {
		n, from, err := c.ReadFromUDPAddrPort(buf)
		if err != nil {
			return
		}
		_, _ = c.WriteToUDPAddrPort(buf[:n], from)
	}
}

// load runs 16 clients, each with 8 outstanding queries.
func load(b *testing.B, addr string, packet []byte) {
	const clients, window = 16, 8
	to := netip.MustParseAddrPort(addr)
	var wg sync.WaitGroup
	b.ResetTimer()
	for range clients {
		wg.Go(func() {
			conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
			if err != nil {
				b.Error(err)
				return
			}
			defer conn.Close()
			buf := make([]byte, 1500)
			left, flying := b.N/clients+1, 0
			for left > 0 || flying > 0 {
				for ; left > 0 && flying < window; left, flying = left-1, flying+1 {
					_, _ = conn.Write(packet)
				}
				_ = conn.SetReadDeadline(time.Now().Add(time.Second))
				if _, err := conn.Read(buf); err != nil {
					flying = 0 // a packet was lost
					continue
				}
				flying--
			}
		})
	}
	wg.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "q/s")
}
