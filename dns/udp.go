package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/security/sourcelimit"
)

// slip is the share of queries over the rate limit that get a truncated response: every second one. A client whose address
// others forge can then still switch to TCP.
const slip = 2

// serveUDP answers the queries of one socket in order. A response takes a few microseconds, less than passing the query to
// another goroutine.
func (s *Server) serveUDP(ctx context.Context, conn *net.UDPConn) error {
	at, _ := netip.ParseAddrPort(conn.LocalAddr().String())
	in := make([]byte, maxQuery)
	var oob []byte
	if at.Addr().IsUnspecified() {
		oob = make([]byte, 128)
	}
	work := newScratch()
	refused := 0
	for {
		n, control, from, err := receive(conn, in, oob)
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return nil
			}
			s.log.Warn("dns: cannot receive a UDP packet", "error", err)
			lifecycle.Sleep(ctx, 10*time.Millisecond)
			continue
		}
		var out []byte
		work.client.Addr = from.Addr().Unmap()
		work.remote = !s.trusted.contain(from.Addr())
		if !work.remote || s.limiter.Allow(sourcelimit.Compact(from.Addr())) {
			out = s.respond.answer(work, in[:n], viaUDP)
			if work.remote && out != nil && work.reply.shortened {
				s.sizeLog.note(from.Addr(), time.Since(s.epoch))
			}
		} else {
			s.rateLog.note(from.Addr(), time.Since(s.epoch))
			s.metrics.limited.Add(1)
			if refused%slip == 0 {
				out = s.respond.retryOverTCP(work, in[:n])
			}
			refused++
		}
		if out != nil {
			// If sending fails, the response is lost like any packet, and the client repeats its query.
			_ = send(conn, out, control, from)
		}
	}
}

// receive reads one packet. If oob is not nil, it also returns the control message with the packet's destination address,
// which send expects.
func receive(conn *net.UDPConn, in, oob []byte) (n int, control []byte, from netip.AddrPort, err error) {
	if oob == nil {
		n, from, err = conn.ReadFromUDPAddrPort(in)
		return n, nil, from, err
	}
	n, size, _, from, err := conn.ReadMsgUDPAddrPort(in, oob)
	return n, oob[:size], from, err
}

func send(conn *net.UDPConn, out, control []byte, to netip.AddrPort) error {
	if control == nil {
		_, err := conn.WriteToUDPAddrPort(out, to)
		return err
	}
	_, _, err := conn.WriteMsgUDPAddrPort(out, control, to)
	return err
}
