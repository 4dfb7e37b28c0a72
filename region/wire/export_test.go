package wire

import "net"

// Addr is the address listened on; nil before Listen.
func (w *Wire) Addr() net.Addr {
	if w.listener == nil {
		return nil
	}
	return w.listener.Addr()
}
