// Package http1 speaks HTTP/1 with the clients and backends of the built-in proxy.
//
// fasthttp checks request lines and the headers of requests. This package owns the connections, because fasthttp's
// server and client neither stream in both directions nor notice a client that leaves. It rejects requests that other
// parsers could read differently, and writes its own framing, so a backend sees the same boundaries between requests
// as the proxy. A response may have irregular syntax, but is then the last one on its connection.
//
// One goroutine at a time may read from a connection, and one may write to it.
package http1

import (
	"bufio"
	"bytes"
	"errors"
	"net"
	"strings"
	"sync"
	"unsafe"

	"golang.org/x/net/http/httpguts"

	"supercluster/proxy/internal/message"
)

const (
	// bufferBytes holds the largest block of headers, or a usual one with 64 KiB of the body.
	bufferBytes = 81 << 10
	// idleBytes is the buffer with which a connection waits for a request, or for a message in a tunnel.
	idleBytes = 1 << 10
	// maxBlockBytes adds the separators, which do not count toward the limit.
	maxBlockBytes = message.MaxHeaderBytes + 4*message.MaxHeaders + 32
	// maxResponseBytes takes its place for a backend, as in Envoy.
	maxResponseBytes = maxBlockBytes + 20<<10
	// maxConnectionBytes bounds the Connection header, with which every other name is compared.
	maxConnectionBytes = 1 << 10
)

var (
	// ErrMalformed means that the peer has violated the protocol.
	ErrMalformed = errors.New("malformed HTTP/1 message")
	errTooLarge  = errors.Join(ErrMalformed, errors.New("the headers are too large"))
)

var buffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, bufferBytes) }}

// reader reads a connection. It holds a large buffer only while it needs one.
type reader struct {
	conn   net.Conn
	buffer *bufio.Reader
	// pending was read from the connection, and follows the bytes in buffer.
	pending []byte
	small   []byte
	// failure is the last error of the connection.
	failure error
	// lenient is set for a backend, and irregular once it has deviated from the syntax.
	lenient, irregular bool
}

// Read fills the buffer.
func (r *reader) Read(p []byte) (n int, err error) {
	if len(r.pending) > 0 {
		n = copy(p, r.pending)
		r.pending = r.pending[n:]
		return n, nil
	}
	n, r.failure = r.conn.Read(p)
	return n, r.failure
}

func (r *reader) buffered() *bufio.Reader {
	if r.buffer == nil {
		r.buffer = buffers.Get().(*bufio.Reader)
		r.buffer.Reset(r)
	}
	return r.buffer
}

// available returns the number of bytes that can be read without waiting.
func (r *reader) available() int {
	if r.buffer == nil {
		return len(r.pending)
	}
	return len(r.pending) + r.buffer.Buffered()
}

// release returns the buffer to the pool, unless it has unread bytes.
func (r *reader) release() {
	if r.buffer != nil && r.buffer.Buffered() == 0 {
		buffers.Put(r.buffer)
		r.buffer = nil
	}
}

// await waits for bytes without holding a large buffer.
func (r *reader) await() error {
	if r.available() > 0 {
		return nil
	}
	r.release()
	if r.small == nil {
		r.small = make([]byte, idleBytes)
	}
	n, err := r.conn.Read(r.small)
	if r.pending = r.small[:n]; n > 0 {
		return nil
	}
	return err
}

// block returns the bytes up to the next empty line without consuming them, and the number of lines before it.
// waiting, if set, is called before it first waits.
func (r *reader) block(waiting func()) (block []byte, lines int, err error) {
	b, limit := r.buffered(), maxBlockBytes
	if r.lenient {
		limit = maxResponseBytes
	}
	for start, scanned := 0, 0; ; {
		if waiting != nil && r.available() == scanned {
			waiting()
			waiting = nil
		}
		if _, err := b.Peek(scanned + 1); err != nil {
			return nil, 0, err
		}
		data, _ := b.Peek(min(b.Buffered(), limit))
		for scanned < len(data) {
			if c := data[start]; c != '\r' && !httpguts.IsTokenRune(rune(c)) && (c != '\n' && !isBlank(c) || !r.tolerate()) {
				return nil, 0, ErrMalformed
			}
			end := bytes.IndexByte(data[scanned:], '\n')
			if end < 0 {
				break
			}
			switch end += scanned; {
			case (end == start || data[end-1] != '\r') && !r.tolerate():
				return nil, 0, ErrMalformed
			case end == start || end == start+1 && data[start] == '\r':
				return data[:end+1], lines, nil
			case lines > message.MaxHeaders:
				return nil, 0, errTooLarge
			}
			start, scanned, lines = end+1, end+1, lines+1
		}
		if scanned = len(data); scanned == limit {
			return nil, 0, errTooLarge
		}
	}
}

// parser is a header of fasthttp.
type parser interface{ Read(*bufio.Reader) error }

// head consumes a block with a parser. It returns copies of the first line and of all fields, since fasthttp
// keeps neither the order nor every repetition of the headers that it interprets.
func (r *reader) head(p parser, block []byte, lines int) (first string, h message.Header, err error) {
	own, left := bytes.Clone(block), r.buffer.Buffered()-len(block)
	end := bytes.IndexByte(own, '\n')
	if h, err = r.fields(own[end+1:], lines-1); err != nil {
		return "", nil, err
	}
	types := 0
	for _, f := range h {
		if f.Name == "content-type" {
			types++
		}
		if f.Name == "trailer" || types > 1 {
			hideTolerated(block)
			break
		}
	}
	if p.Read(r.buffer) != nil || r.buffer.Buffered() != left {
		return "", nil, ErrMalformed
	}
	return frozen(own[:end-1]), h, nil
}

// hideTolerated renames the headers in a block that fasthttp would reject, although other proxies forward them: many of
// the names in Trailer, and several values of Content-Type.
func hideTolerated(block []byte) {
	for line := range bytes.Lines(block) {
		name, _, _ := bytes.Cut(line, []byte(":"))
		if bytes.EqualFold(name, []byte("trailer")) || bytes.EqualFold(name, []byte("content-type")) {
			line[0] = 'x'
		}
	}
}

// fields splits lines into names and values, which refer to own.
func (r *reader) fields(own []byte, lines int) (message.Header, error) {
	h, connection := make(message.Header, lines, lines+message.SpareFields), 0
	for n := range h {
		end := bytes.IndexByte(own, '\n')
		colon := bytes.IndexByte(own[:end], ':')
		if colon <= 0 {
			return nil, ErrMalformed
		}
		name := own[:colon]
		if isBlank(name[colon-1]) && !isBlank(name[0]) && r.tolerate() {
			name = bytes.TrimRight(name, " \t")
		}
		for i, c := range name {
			if own[i] = lowerToken[c]; own[i] == 0 {
				return nil, ErrMalformed
			}
		}
		h[n] = message.Field{Name: frozen(name), Value: frozen(trimSpaces(own[colon+1 : end-1]))}
		if own = own[end+1:]; h[n].Name == "connection" {
			connection += len(h[n].Value)
		}
	}
	if connection > maxConnectionBytes {
		return nil, ErrMalformed
	}
	return h, nil
}

// lowerToken has each character of a name in lower case, and 0 for the others.
var lowerToken = func() (table [256]byte) {
	for c := range rune(len(table)) {
		if httpguts.IsTokenRune(c) {
			table[c] = strings.ToLower(string(c))[0]
		}
	}
	return table
}()

// trimSpaces is bytes.Trim for spaces and tabs, without building their set for each field.
func trimSpaces(b []byte) []byte {
	for len(b) > 0 && (b[0] == ' ' || b[0] == '\t') {
		b = b[1:]
	}
	for len(b) > 0 && (b[len(b)-1] == ' ' || b[len(b)-1] == '\t') {
		b = b[:len(b)-1]
	}
	return b
}

// frozen returns bytes that will never change as a string.
func frozen(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// isChunked reports whether a request is sent in chunks. It rejects other codings, and a length next to one.
func isChunked(h message.Header, http11 bool) (bool, error) {
	coding, coded := h.Lookup("transfer-encoding")
	if !coded {
		return false, nil
	}
	if _, sized := h.Lookup("content-length"); sized || !http11 || len(coding) != len("chunked") || !strings.EqualFold(coding, "chunked") {
		return false, ErrMalformed
	}
	return true, nil
}
