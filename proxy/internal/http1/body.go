package http1

import (
	"bytes"
	"errors"
	"io"
	"net/http/httputil"

	"golang.org/x/net/http/httpguts"

	"supercluster/proxy/internal/message"
)

// maxChunkLine is net/http's limit for the line that starts a chunk.
const maxChunkLine = 4 << 10

// body reads the body of a message.
type body struct {
	from *reader
	// left is UnknownLength for chunks, and for a body that ends with its connection.
	left    int64
	chunks  io.Reader
	decoded []byte
	trailer message.Header
	// busy is set if the last piece was large, so that more is likely to follow.
	busy bool
	// lastChunk is set once only the trailers remain, and complete once the framing has ended the body.
	lastChunk, complete bool
}

func newBody(from *reader, length int64, chunked bool) body {
	b := body{from: from, left: length}
	if chunked {
		b.chunks = httputil.NewChunkedReader(from.buffered())
	}
	return b
}

func (b *body) Trailer() message.Header { return b.trailer }

func (b *body) Ready() bool {
	if b.chunks == nil {
		return b.from.available() > 0
	}
	data, _ := b.from.buffer.Peek(b.from.buffer.Buffered())
	switch {
	case b.lastChunk:
		return bytes.HasPrefix(data, []byte("\r\n")) || bytes.Contains(data, []byte("\r\n\r\n"))
	case b.decoded == nil:
		_, data, _ = bytes.Cut(data, []byte("\n"))
		return len(data) > 0
	}
	// The decoder has skipped all complete lines of framing. What remains is data, or the start of a line.
	return len(data) > maxChunkLine || bytes.IndexByte(data, '\n') >= 0
}

func (b *body) Next() (piece []byte, err error) {
	if b.chunks != nil {
		return b.nextChunk()
	}
	if !b.busy && b.left == message.UnknownLength {
		err = b.from.await()
	}
	buffer := b.from.buffered()
	if err == nil {
		_, err = buffer.Peek(1)
	}
	if err != nil {
		if b.left > 0 {
			err = truncated(err)
		}
		return nil, err
	}
	n := buffer.Buffered()
	if b.left > 0 {
		n = int(min(int64(n), b.left))
		b.left -= int64(n)
	}
	piece, _ = buffer.Peek(n)
	_, _ = buffer.Discard(n)
	if b.busy, b.complete = n >= idleBytes, b.left == 0; b.complete {
		return piece, io.EOF
	}
	return piece, nil
}

func (b *body) nextChunk() ([]byte, error) {
	buffer := b.from.buffer
	_, err := b.chunks.Read(nil) // skips the framing
	if errors.Is(err, io.EOF) {
		return nil, b.readTrailer()
	}
	if err == nil {
		_, err = buffer.Peek(1)
	}
	if err != nil {
		return nil, b.chunkError()
	}
	if size := buffer.Buffered(); len(b.decoded) < size {
		b.decoded = make([]byte, min(max(size, 2*len(b.decoded)), bufferBytes))
	}
	n := 0
	for more := true; more; more = err == nil && n < len(b.decoded) && b.Ready() {
		var decoded int
		decoded, err = b.decodeLine(b.decoded[n:])
		n += decoded
	}
	if b.lastChunk = errors.Is(err, io.EOF); b.lastChunk && b.Ready() {
		return b.decoded[:n], b.readTrailer()
	}
	return b.decoded[:n], nil // the decoder repeats its error in the next call
}

// decodeLine decodes buffered data up to the next line break, before which no chunk can end. The decoder
// waits until it has filled its argument, so asking it for more could hold back what has arrived.
func (b *body) decodeLine(to []byte) (int, error) {
	data, _ := b.from.buffer.Peek(min(b.from.buffer.Buffered(), len(to)))
	if at := bytes.IndexByte(data[min(1, len(data)):], '\r'); at >= 0 {
		data = data[:at+1]
	}
	return b.chunks.Read(to[:len(data)])
}

// chunkError tells a broken connection from malformed chunks.
func (b *body) chunkError() error {
	if b.from.failure != nil {
		return truncated(b.from.failure)
	}
	return ErrMalformed
}

// readTrailer returns io.EOF if it succeeds.
func (b *body) readTrailer() error {
	block, lines, err := b.from.block(nil)
	if err == nil && lines > 0 {
		b.trailer, err = fields(bytes.Clone(block), lines)
	}
	if err != nil {
		return truncated(err)
	}
	for _, f := range b.trailer {
		if !httpguts.ValidHeaderFieldValue(f.Value) {
			return ErrMalformed
		}
	}
	_, _ = b.from.buffer.Discard(len(block))
	b.trailer, b.complete = b.trailer.EndToEnd(), true
	return io.EOF
}

func truncated(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
