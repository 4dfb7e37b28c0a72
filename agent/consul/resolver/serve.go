package resolver

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"supercluster/internal/base/lifecycle"
)

// The library's server is not used, because it closes a TCP connection without waiting for the responses, leaves connections
// open when it stops, and ignores a malformed question instead of responding with FORMERR.

// Limits of a TCP connection.
const (
	firstQueryTimeout = 2 * time.Second
	idleTimeout       = 8 * time.Second
	maxPerConnection  = 128
)

// retryPause follows an error of a socket, such as a lack of file descriptors.
const retryPause = 10 * time.Millisecond

// Socket is the part of a *net.UDPConn that ServeUDP uses.
type Socket interface {
	net.PacketConn
	ReadMsgUDPAddrPort(b, oob []byte) (n, oobn, flags int, from netip.AddrPort, err error)
	WriteMsgUDPAddrPort(b, oob []byte, to netip.AddrPort) (n, oobn int, err error)
}

// ServeUDP answers queries until ctx ends, and closes the socket.
func (r *Resolver) ServeUDP(ctx context.Context, socket Socket) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { <-ctx.Done(); _ = socket.Close() })
	// A response must come from the address that was queried. macOS does not support that on sockets for both families.
	if at, _ := netip.ParseAddrPort(socket.LocalAddr().String()); at.Addr().IsUnspecified() && runtime.GOOS != "darwin" {
		_ = ipv4.NewPacketConn(socket).SetControlMessage(ipv4.FlagDst, true) // the socket may have only one family
		_ = ipv6.NewPacketConn(socket).SetControlMessage(ipv6.FlagDst, true)
	}
	in, control := make([]byte, maxUDP), make([]byte, 128)
	for ctx.Err() == nil {
		n, size, _, client, err := socket.ReadMsgUDPAddrPort(in, control)
		if err != nil {
			lifecycle.Sleep(ctx, retryPause)
			continue
		}
		packet, source := bytes.Clone(in[:n]), sourceFor(control[:size])
		running.Go(func() {
			if out := r.respond(ctx, packet, client.Addr(), true); out != nil {
				_, _, _ = socket.WriteMsgUDPAddrPort(out, source, client) // the client retries
			}
		})
	}
}

// sourceFor returns the control message that sends a response from the destination of a received packet.
func sourceFor(control []byte) []byte {
	if v4 := new(ipv4.ControlMessage); v4.Parse(control) == nil && v4.Dst != nil {
		return (&ipv4.ControlMessage{Src: v4.Dst}).Marshal()
	}
	if v6 := new(ipv6.ControlMessage); v6.Parse(control) == nil && v6.Dst != nil {
		return (&ipv6.ControlMessage{Src: v6.Dst}).Marshal()
	}
	return nil
}

// ServeTCP answers queries until ctx ends, and closes the listener and its connections.
func (r *Resolver) ServeTCP(ctx context.Context, listener net.Listener) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { <-ctx.Done(); _ = listener.Close() })
	for ctx.Err() == nil {
		conn, err := listener.Accept()
		if err != nil {
			lifecycle.Sleep(ctx, retryPause)
			continue
		}
		running.Go(func() { r.serveConnection(ctx, conn) })
	}
}

func (r *Resolver) serveConnection(ctx context.Context, conn net.Conn) {
	hangUp := func() { _ = conn.Close() }
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)()
	client, _ := netip.ParseAddrPort(conn.RemoteAddr().String()) // TCP addresses have this form
	_ = conn.SetDeadline(time.Now().Add(firstQueryTimeout))
	for range maxPerConnection {
		var size uint16
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		packet := make([]byte, size)
		if _, err := io.ReadFull(conn, packet); err != nil {
			return
		}
		out := r.respond(ctx, packet, client.Addr(), false)
		_ = conn.SetDeadline(time.Now().Add(idleTimeout))
		if out == nil {
			continue
		}
		if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(out))), out...)); err != nil {
			return
		}
	}
}
