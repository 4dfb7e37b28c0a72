package tracing

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"math/rand/v2"
	"strings"
)

const (
	traceparent = "traceparent"
	// headerLength is the length of that header in version 00. Later versions may append fields.
	headerLength = 55
)

// position identifies a span in a trace. It is the content of a traceparent header.
type position struct {
	trace   [16]byte
	span    [8]byte
	sampled bool
}

// newTrace returns a position without a span.
func newTrace(sampled bool) position {
	p := position{sampled: sampled}
	randomize(p.trace[:8])
	randomize(p.trace[8:])
	return p
}

func (p position) child() position {
	randomize(p.span[:])
	return p
}

// randomize sets eight bytes, of which not all are zero.
func randomize(id []byte) { binary.BigEndian.PutUint64(id, 1+rand.Uint64N(math.MaxUint64)) }

// parsePosition follows W3C Trace Context. A repeated header is not valid.
func parsePosition(text string) (p position, valid bool) {
	if len(text) < headerLength || strings.Contains(text, ",") {
		return p, false
	}
	var version, flags [1]byte
	rest := text
	for _, into := range [][]byte{version[:], p.trace[:], p.span[:], flags[:]} {
		var field string
		if field, rest, _ = strings.Cut(rest, "-"); len(field) != 2*len(into) || field != strings.ToLower(field) {
			return p, false
		}
		if _, err := hex.Decode(into, []byte(field)); err != nil {
			return p, false
		}
	}
	p.sampled = flags[0]&1 != 0
	return p, version[0] != 0xff && (version[0] != 0 || len(text) == headerLength) && p.trace != [16]byte{} && p.span != [8]byte{}
}

func (p position) String() string {
	b := append(make([]byte, 0, headerLength), "00-"...)
	b = hex.AppendEncode(append(hex.AppendEncode(b, p.trace[:]), '-'), p.span[:])
	if p.sampled {
		return string(append(b, "-01"...))
	}
	return string(append(b, "-00"...))
}
