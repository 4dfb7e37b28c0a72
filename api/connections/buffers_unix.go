//go:build unix && !go1.28

package connections

import (
	"bytes"
	"crypto/tls"
	"net"
	"reflect"
	"sync"
	"syscall"

	"supercluster/internal/base/rawio"
)

// readBuffer is more than twice the largest TLS record, so a bytes.Buffer makes room for one without growing.
type readBuffer [40 << 10]byte

var readBuffers = sync.Pool{New: func() any { return new(readBuffer) }}

// pooledConn is a TLS connection that has a read buffer only while it has unread data.
//
// crypto/tls keeps the largest buffer that a connection has needed, and has no API to release it. So this type replaces
// two of its private fields while they are empty. The build constraint names the versions of Go whose use of them has been
// checked; see docs/adr/0045-pool-tls-read-buffers.md. Only one goroutine may read at a time, as in gRPC.
type pooledConn struct {
	*tls.Conn
	socket syscall.RawConn
	// records are received and still encrypted. plain is the rest of the last decrypted one, in the same memory.
	records *bytes.Buffer
	plain   *bytes.Reader
	buffer  *readBuffer
	fill    func(fd uintptr) bool // tryRead, allocated once
}

// poolReads returns secure unchanged unless it is a TLS connection directly on a socket of a Table.
func poolReads(secure, raw net.Conn) net.Conn {
	t, isTLS := secure.(*tls.Conn)
	counted, isOurs := raw.(*conn)
	if !isTLS || !isOurs {
		return secure
	}
	tcp, ok := counted.Conn.(syscall.Conn)
	if !ok {
		return secure
	}
	socket, err := tcp.SyscallConn()
	c := &pooledConn{Conn: t, socket: socket, records: fieldOf[bytes.Buffer](t, "rawInput"), plain: fieldOf[bytes.Reader](t, "input")}
	if err != nil || c.records == nil || c.plain == nil {
		return secure
	}
	c.fill = c.tryRead
	return c
}

// fieldOf returns nil if the connection has no field of this name and type.
func fieldOf[T any](c *tls.Conn, name string) *T {
	f := reflect.ValueOf(c).Elem().FieldByName(name)
	if !f.IsValid() || f.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(f.Addr().UnsafePointer())
}

func (c *pooledConn) Read(p []byte) (int, error) {
	if len(p) > 0 && c.plain.Len() == 0 && c.records.Len() == 0 {
		*c.plain, *c.records = bytes.Reader{}, bytes.Buffer{}
		_ = c.socket.Read(c.fill) // after an error or a timeout, the read below fails too
	}
	return c.Conn.Read(p)
}

// tryRead reads what the socket has. If it has nothing yet, it gives the buffer back and returns false.
func (c *pooledConn) tryRead(fd uintptr) bool {
	if c.buffer == nil {
		c.buffer = readBuffers.Get().(*readBuffer)
	}
	n, errno := rawio.ReadNow(fd, c.buffer[:])
	if n > 0 {
		*c.records = *bytes.NewBuffer(c.buffer[:n])
		return true
	}
	readBuffers.Put(c.buffer)
	c.buffer = nil
	return errno != syscall.EAGAIN
}
