package dns

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/security/sourcelimit"
)

// Limits of TCP connections, in total and for one source.
const (
	maxConns     = 512
	maxPerSource = 64
	tcpIdle      = 8 * time.Second
	tcpWrite     = 4 * time.Second
	// maxPerConn is the number of queries after which a connection is closed.
	maxPerConn = 10000
)

// tcpServer accepts connections and limits their number.
type tcpServer struct {
	*Server
	conns sync.WaitGroup

	mu      sync.Mutex
	closed  bool
	open    map[net.Conn]struct{}
	sources map[[8]byte]int
}

func (t *tcpServer) serve(ctx context.Context) error {
	defer t.conns.Wait()
	for {
		conn, err := t.listener.Accept()
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return nil
			}
			t.log.Warn("dns: cannot accept a TCP connection", "error", err)
			lifecycle.Sleep(ctx, 10*time.Millisecond)
			continue
		}
		from, _ := netip.ParseAddrPort(conn.RemoteAddr().String())
		source := sourcelimit.Compact(from.Addr())
		if !t.admit(conn, source, t.trusted.contain(from.Addr())) {
			t.connectionLog.note(from.Addr(), time.Since(t.epoch))
			t.metrics.refusedConns.Add(1)
			_ = conn.Close()
			continue
		}
		t.conns.Go(func() {
			defer t.leave(conn, source)
			t.serveConn(conn, from.Addr())
		})
	}
}

// serveConn answers the queries of one connection in order. It returns when the connection is idle, broken, or has reached
// maxPerConn.
func (t *tcpServer) serveConn(conn net.Conn, from netip.Addr) {
	work := newScratch()
	work.client.Addr = from.Unmap()
	in := make([]byte, 2+maxQuery)
	for range maxPerConn {
		_ = conn.SetReadDeadline(time.Now().Add(tcpIdle))
		if _, err := io.ReadFull(conn, in[:2]); err != nil {
			return
		}
		size := int(binary.BigEndian.Uint16(in))
		if size > maxQuery {
			return
		}
		if _, err := io.ReadFull(conn, in[:size]); err != nil {
			return
		}
		out := t.respond.answer(work, in[:size], viaTCP)
		if out == nil {
			return
		}
		framed := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(out)), uint16(len(out)))
		_ = conn.SetWriteDeadline(time.Now().Add(tcpWrite))
		if _, err := conn.Write(append(framed, out...)); err != nil {
			return
		}
	}
}

// admit counts a connection; it returns false if a limit is reached.
func (t *tcpServer) admit(conn net.Conn, source [8]byte, trusted bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || len(t.open) >= maxConns || !trusted && t.sources[source] >= maxPerSource {
		return false
	}
	t.open[conn] = struct{}{}
	t.sources[source]++
	return true
}

func (t *tcpServer) leave(conn net.Conn, source [8]byte) {
	_ = conn.Close()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, conn)
	if t.sources[source]--; t.sources[source] == 0 {
		delete(t.sources, source)
	}
}

// closeAll closes all connections and refuses new ones.
func (t *tcpServer) closeAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	for conn := range t.open {
		_ = conn.Close()
	}
}
