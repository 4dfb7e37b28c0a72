package loadgen

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// Message is the body of each gRPC request and response: a length prefix, and a protobuf message with one string.
const Message = "\x00\x00\x00\x00\x07\x0a\x05hello"

// grpcConn is the server side of an HTTP/2 connection.
type grpcConn struct {
	framer  *http2.Framer
	encoder *hpack.Encoder
	block   bytes.Buffer
	unacked uint32 // bytes received since the last window update
}

// ServeGRPC responds to each unary call on a connection with Message, until the connection fails. It decodes no
// headers. It ignores the client's flow control, because the responses in flight are far smaller than a window.
func ServeGRPC(conn io.ReadWriter) error {
	r, w := bufio.NewReaderSize(conn, 32<<10), bufio.NewWriter(conn)
	if _, err := r.Discard(len(http2.ClientPreface)); err != nil {
		return err
	}
	c := &grpcConn{framer: http2.NewFramer(w, r)}
	c.encoder = hpack.NewEncoder(&c.block)
	err := c.framer.WriteSettings()
	for err == nil {
		if err = c.next(); err == nil && r.Buffered() == 0 {
			err = w.Flush()
		}
	}
	return err
}

func (c *grpcConn) next() error {
	frame, err := c.framer.ReadFrame()
	if err != nil {
		return err
	}
	switch f := frame.(type) {
	case *http2.SettingsFrame:
		if size, ok := f.Value(http2.SettingHeaderTableSize); ok {
			c.encoder.SetMaxDynamicTableSize(size)
		}
		if !f.IsAck() {
			return c.framer.WriteSettingsAck()
		}
	case *http2.PingFrame:
		return c.framer.WritePing(true, f.Data)
	case *http2.DataFrame:
		if c.unacked += f.Length; c.unacked > 16<<10 {
			err, c.unacked = c.framer.WriteWindowUpdate(0, c.unacked), 0
		}
		if f.StreamEnded() {
			return errors.Join(err,
				c.headers(f.StreamID, false, hpack.HeaderField{Name: ":status", Value: "200"}, hpack.HeaderField{Name: "content-type", Value: "application/grpc"}),
				c.framer.WriteData(f.StreamID, false, []byte(Message)),
				c.headers(f.StreamID, true, hpack.HeaderField{Name: "grpc-status", Value: "0"}))
		}
	}
	return err
}

func (c *grpcConn) headers(stream uint32, last bool, fields ...hpack.HeaderField) error {
	c.block.Reset()
	for _, f := range fields {
		if err := c.encoder.WriteField(f); err != nil {
			return err
		}
	}
	return c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: c.block.Bytes(), EndHeaders: true, EndStream: last})
}
