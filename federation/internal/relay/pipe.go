package relay

import (
	"crypto/tls"
	"net"
	"time"

	"supercluster/internal/base/fault"
)

// errTruncated differs from io.EOF, which TLS would take for the end of the message.
var errTruncated = fault.New(fault.Unavailable, "a relayed message is incomplete")

// pipe is the connection under a TLS session. It collects what is written, and trades that for the other
// side's next message when TLS needs more input.
type pipe struct {
	in, out []byte
	trade   func(out []byte) (in []byte, err error)
}

func (p *pipe) Read(b []byte) (n int, err error) {
	if len(p.in) == 0 && len(p.out) > 0 {
		out := p.out
		p.out = nil
		if p.in, err = p.trade(out); err != nil {
			return 0, err
		}
	}
	if len(p.in) == 0 {
		return 0, errTruncated
	}
	n = copy(b, p.in)
	p.in = p.in[n:]
	return n, nil
}

func (p *pipe) Write(b []byte) (int, error) {
	p.out = append(p.out, b...)
	return len(b), nil
}

func (*pipe) Close() error                     { return nil }
func (*pipe) LocalAddr() net.Addr              { return nil }
func (*pipe) RemoteAddr() net.Addr             { return nil }
func (*pipe) SetDeadline(time.Time) error      { return nil }
func (*pipe) SetReadDeadline(time.Time) error  { return nil }
func (*pipe) SetWriteDeadline(time.Time) error { return nil }

// writeAll writes a message and marks its end.
func writeAll(c *tls.Conn, message []byte) error {
	if _, err := c.Write(message); err != nil {
		return err
	}
	return c.CloseWrite()
}
