package rawio

import "net"

// Replayed is a connection that first returns the bytes that were already read from it.
// Only one goroutine may read at a time.
type Replayed struct {
	net.Conn
	Pending []byte
}

// Read implements net.Conn.
func (r *Replayed) Read(p []byte) (int, error) {
	if len(r.Pending) == 0 {
		r.Pending = nil // releases the buffer
		return r.Conn.Read(p)
	}
	n := copy(p, r.Pending)
	r.Pending = r.Pending[n:]
	return n, nil
}
