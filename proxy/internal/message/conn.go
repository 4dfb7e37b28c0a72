package message

import (
	"crypto/tls"
	"net/netip"
	"sync"
	"sync/atomic"
)

// Conn describes the connection of a client. Its addresses and TLS do not change once it serves requests, and its
// methods are safe for concurrent use.
type Conn struct {
	// Remote and Local are the addresses of the client and of the listener, from the PROXY header if
	// there is one. They are not valid for a Unix socket, and never IPv4-mapped.
	Remote, Local netip.AddrPort
	// Peer is the address that the socket is connected to.
	Peer netip.AddrPort
	// TLS is nil unless the proxy terminates TLS.
	TLS *tls.ConnectionState
	// Redirected is set if Local is the address that the client dialed before the kernel sent it to the listener.
	Redirected bool
	// Caller is the *inbound.Caller of a connection that leads to a sidecar's application, and otherwise nil.
	Caller any
	// LogsIn is set once the client has begun a login that belongs to a connection to a backend, as with NTLM.
	LogsIn atomic.Bool

	mu      sync.Mutex
	closed  bool
	onClose []func()
}

// OnClose calls f when the connection has ended, or at once if it already has.
func (c *Conn) OnClose(f func()) {
	c.mu.Lock()
	closed := c.closed
	if !closed {
		c.onClose = append(c.onClose, f)
	}
	c.mu.Unlock()
	if closed {
		f()
	}
}

// Closed reports that the connection has ended.
func (c *Conn) Closed() {
	c.mu.Lock()
	all := c.onClose
	c.closed, c.onClose = true, nil
	c.mu.Unlock()
	for _, f := range all {
		f()
	}
}

// IsInbound reports whether the connection leads to a sidecar's application. It is valid on nil.
func (c *Conn) IsInbound() bool { return c != nil && c.Caller != nil }
