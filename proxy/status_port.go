package proxy

import (
	"net"

	"supercluster/proxy/internal/listener"
)

// StatusPort is a TCP port that the caller of Run serves, also before the proxy has started. Run closes it.
type StatusPort struct {
	Address string
	// Socket is nil if the address was in use.
	Socket *net.TCPListener
	// Taken then receives the socket of the previous process, or nil if another program has the address.
	Taken func(net.Listener) error
}

// share takes or offers the port, which may be nil. stop can be called repeatedly.
func (p *StatusPort) share(sockets *listener.Sockets) (stop func(), err error) {
	var l net.Listener
	stop = func() {
		if l != nil {
			_ = l.Close()
		}
	}
	switch {
	case p == nil:
	case p.Socket != nil:
		l = sockets.Offer(p.Socket)
	default:
		l = sockets.Take(p.Address)
		if err = p.Taken(l); err != nil {
			stop()
		}
	}
	return stop, err
}
