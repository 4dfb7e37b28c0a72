package http2

import (
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"
	wire "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"supercluster/proxy/internal/message"
)

const (
	// maxHeaderList bounds the fields of a block, each counted with fieldOverhead as in the protocol.
	maxHeaderList = 84 << 10
	// maxRequestList is what clients are told, since a request may have fewer bytes than a response.
	maxRequestList = 64 << 10
	fieldOverhead  = 32
	// maxBlockBytes bounds a compressed block. Up to here, one that exceeds maxHeaderList ends only its own stream.
	maxBlockBytes = 4 * maxRequestList
	tableBytes    = 4 << 10
)

// The pseudo-headers, as positions in block.pseudo.
const (
	atVerb = iota
	atScheme
	atAuthority
	atPath
	atProtocol
	atStatus
)

var pseudoNames = [...]string{":method", ":scheme", ":authority", ":path", ":protocol", ":status"}

// block is the decoded fields of a HEADERS frame and its continuations.
type block struct {
	pseudo [len(pseudoNames)]string
	// has is the set of the pseudo-headers that are present.
	has uint8
	// fields are the end-to-end fields, without cookies. The next block reuses the slice.
	fields  message.Header
	cookies []string
	host    string
	// length is the Content-Length, or message.UnknownLength.
	length int64
	size   int
	// regular is set once a field other than a pseudo-header has been seen.
	regular bool
	// hopByHop is set for a field that HTTP/2 forbids. Such a field is left out, and malformed only in a request.
	hopByHop  bool
	malformed bool
	endStream bool
}

func (b *block) reset(endStream bool) {
	clear(b.fields)
	*b = block{fields: b.fields[:0], length: message.UnknownLength, endStream: endStream}
}

func (b *block) tooLarge() bool { return b.size > maxHeaderList }

func (b *block) add(f hpack.HeaderField) {
	b.size += len(f.Name) + len(f.Value) + fieldOverhead
	switch {
	case b.tooLarge():
	case f.Name == "" || !httpguts.ValidHeaderFieldValue(f.Value):
		b.malformed = true
	case f.Name[0] == ':':
		at := slices.Index(pseudoNames[:], f.Name)
		if at < 0 || b.regular || b.has&(1<<at) != 0 {
			b.malformed = true
			return
		}
		b.pseudo[at], b.has = f.Value, b.has|1<<at
	case !validName(f.Name):
		b.malformed = true
	default:
		b.regular = true
		b.addRegular(f.Name, trim(f.Value))
	}
}

func (b *block) addRegular(name, value string) {
	switch name {
	case "cookie":
		b.cookies = append(b.cookies, value)
	case "host":
		b.malformed = b.malformed || b.host != "" && b.host != value
		b.host = value
	case "content-length":
		n, err := strconv.ParseUint(value, 10, 63)
		b.malformed = b.malformed || err != nil || b.length >= 0 && b.length != int64(n)
		b.length = int64(n)
	case "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade":
		b.hopByHop = true
	case "http2-settings":
	case "te":
		if !strings.EqualFold(value, "trailers") {
			b.hopByHop = b.hopByHop || value != ""
		} else if b.fields.Get(name) == "" {
			b.fields.Add(name, "trailers")
		}
	default:
		b.fields.Add(name, value)
	}
}

// header returns a copy of the fields, with room for some more. Cookies become one field, as HTTP/1 requires.
func (b *block) header(spare int) message.Header {
	h := append(make(message.Header, 0, len(b.fields)+min(len(b.cookies), 1)+spare), b.fields...)
	if len(b.cookies) > 0 {
		h.Add("cookie", strings.Join(b.cookies, "; "))
	}
	return h
}

// forwardedLength returns the length with which a message is passed on. HTTP/1 can carry trailers only without one.
func (b *block) forwardedLength() int64 {
	if b.length > 0 && b.fields.Get("trailer") != "" {
		return message.UnknownLength
	}
	return b.length
}

var nameBytes = func() (valid [256]bool) {
	for c := range rune(len(valid)) {
		valid[c] = httpguts.IsTokenRune(c) && (c < 'A' || c > 'Z')
	}
	return valid
}()

func validName(name string) bool {
	for n := range len(name) {
		if !nameBytes[name[n]] {
			return false
		}
	}
	return true
}

// trim removes the spaces around a value, for which some peers would reset the stream.
func trim(value string) string {
	if value != "" && (value[0] <= ' ' || value[len(value)-1] <= ' ') {
		return strings.Trim(value, " \t")
	}
	return value
}

func listSize(h []message.Field) int { return message.Header(h).Size() + fieldOverhead*len(h) }

// encoderOutput lets the encoder append to whichever queue the connection has.
type encoderOutput conn

func (c *encoderOutput) Write(p []byte) (int, error) { return c.out.Write(p) }

// writeFields queues a block that consists of the pseudo-headers, the length unless that is unknown, and h.
func (s *stream) writeFields(pseudo []message.Field, length int64, h message.Header, endStream bool) {
	c := s.conn
	if c.encoder == nil {
		c.encoder = &encoder{Encoder: hpack.NewEncoder((*encoderOutput)(c))}
		if c.peerTable < tableBytes {
			c.encoder.SetMaxDynamicTableSize(c.peerTable)
		}
	}
	q := c.flush()
	start := len(*q)
	q.frame(0, wire.FrameHeaders, 0, s.id)
	for _, f := range pseudo {
		c.encode(f.Name, f.Value)
	}
	if length >= 0 {
		c.encode("content-length", strconv.FormatInt(length, 10))
	}
	for _, f := range h {
		c.encode(f.Name, trim(f.Value))
	}
	encoded := (*q)[start+frameHeaderBytes:]
	if len(encoded) > maxFrameBytes {
		encoded = slices.Clone(encoded)
	}
	kind, flags := wire.FrameHeaders, wire.Flags(0)
	if endStream {
		flags = wire.FlagHeadersEndStream
	}
	for *q = (*q)[:start]; len(encoded) > maxFrameBytes; kind, flags = wire.FrameContinuation, 0 {
		q.frame(maxFrameBytes, kind, flags, s.id)
		*q, encoded = append(*q, encoded[:maxFrameBytes]...), encoded[maxFrameBytes:]
	}
	q.frame(len(encoded), kind, flags|wire.FlagHeadersEndHeaders, s.id)
	*q = append(*q, encoded...)
	s.wrote(endStream)
}

// maxRemembered bounds the fields that an encoder compares before it searches its table.
const maxRemembered = 24

// encoder compresses the fields of a connection.
type encoder struct {
	*hpack.Encoder
	// remembered are fields that are sent as one byte until the table changes. Most messages repeat the same few.
	remembered []indexed
}

type indexed struct {
	message.Field
	code byte
}

// encode keeps credentials out of the table, which the clients of a backend share, and also values that never repeat.
func (c *conn) encode(name, value string) {
	e, q := c.encoder, c.out
	for n := range e.remembered {
		if known := &e.remembered[n]; known.Value == value && known.Name == name {
			*q = append(*q, known.code)
			return
		}
	}
	f, start := hpack.HeaderField{Name: name, Value: value}, len(*q)
	switch name {
	case "authorization", "proxy-authorization", "cookie", "set-cookie", "x-request-id", "traceparent", "grpc-timeout":
		f.Sensitive = true
	}
	_ = e.WriteField(f)
	switch {
	case len(*q) == start+1 && len(e.remembered) < maxRemembered:
		e.remembered = append(e.remembered, indexed{message.Field{Name: name, Value: value}, (*q)[start]})
	case len(*q) > start+1 && !f.Sensitive:
		clear(e.remembered)
		e.remembered = e.remembered[:0]
	}
}
