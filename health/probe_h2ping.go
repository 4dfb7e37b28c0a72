package health

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"time"

	"golang.org/x/net/http2"
)

// Limits of what a server may send before it acknowledges the PING.
const (
	maxFrames    = 64
	maxFrameSize = 16 << 10
)

var errNoHTTP2 = errors.New("the server did not respond with HTTP/2; check whether it requires TLS")

// dialHTTP2 connects for a gRPC or h2ping check.
func (p prober) dialHTTP2(ctx context.Context, t target) (net.Conn, error) {
	conn, err := p.dial(ctx, t.kind, t.endpoint())
	if err != nil || !t.secure {
		return conn, err
	}
	secured, err := handshake(ctx, t, conn, http2.NextProtoTLS)
	if err != nil {
		return nil, err
	}
	return secured, nil
}

// h2ping sends an HTTP/2 PING frame and waits for its acknowledgement.
func (p prober) h2ping(ctx context.Context, t target) outcome {
	conn, err := p.dialHTTP2(ctx, t)
	if err == nil {
		defer conn.Close()
		deadline, _ := ctx.Deadline()
		_ = conn.SetDeadline(deadline)
		defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
		err = ping(conn)
	}
	switch {
	case err != nil:
		return failed("HTTP/2 ping %s: %s", t.endpoint(), reason(ctx, t, err))
	case t.consul:
		return passed("HTTP2 ping was successful")
	default:
		return passed("HTTP/2 ping " + t.endpoint() + ": ok")
	}
}

func ping(conn net.Conn) error {
	var data [8]byte
	_, _ = rand.Read(data[:])
	frames := http2.NewFramer(conn, conn)
	frames.SetMaxReadFrameSize(maxFrameSize)
	if _, err := io.WriteString(conn, http2.ClientPreface); err != nil {
		return err
	}
	// A server that rejects the preface may have closed the connection already. Reading tells why.
	_ = frames.WriteSettings()
	_ = frames.WritePing(false, data)
	for range maxFrames {
		frame, err := frames.ReadFrame()
		var network net.Error
		if errors.As(err, &network) && network.Timeout() {
			return err
		}
		if err != nil {
			return errNoHTTP2
		}
		switch f := frame.(type) {
		case *http2.SettingsFrame:
			if !f.IsAck() {
				_ = frames.WriteSettingsAck()
			}
		case *http2.GoAwayFrame:
			return errors.New("the server closed the connection with " + f.ErrCode.String())
		case *http2.PingFrame:
			if f.IsAck() && f.Data == data {
				_ = frames.WriteGoAway(0, http2.ErrCodeNo, nil)
				return nil
			}
		}
	}
	return errors.New("the server did not acknowledge the PING")
}
