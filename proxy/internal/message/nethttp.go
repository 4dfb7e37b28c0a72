package message

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// lowerNames saves converting the most frequent names.
var lowerNames = func() map[string]string {
	all := map[string]string{}
	for name := range strings.FieldsSeq(`accept accept-encoding accept-language authorization cache-control content-length content-type
		cookie date etag grpc-accept-encoding grpc-encoding grpc-message grpc-status grpc-timeout referer server te user-agent`) {
		all[http.CanonicalHeaderKey(name)] = name
	}
	return all
}()

// FromHTTP returns the end-to-end fields of a header of net/http. announced are the trailers, whose
// announcement net/http has removed from the header.
func FromHTTP(from, announced http.Header) Header {
	h := make(Header, 0, len(from)+SpareFields)
	for name, values := range from {
		lower, ok := lowerNames[name]
		if !ok {
			lower = strings.ToLower(name)
		}
		for _, value := range values {
			h = append(h, Field{lower, value})
		}
	}
	if len(announced) > 0 {
		h.Set("trailer", strings.Join(slices.Sorted(maps.Keys(announced)), ", "))
	}
	return h.EndToEnd()
}

// AddTo adds the fields to a header of net/http. The names stay in lower case, as HTTP/2 and HTTP/3 send them.
func (h Header) AddTo(to http.Header, prefix string) {
	values := make([]string, len(h))
	for n, f := range h {
		name := prefix + f.Name
		if earlier := to[name]; earlier != nil {
			to[name] = append(earlier, f.Value)
		} else {
			values[n] = f.Value
			to[name] = values[n : n+1 : n+1]
		}
	}
}

// The buffer of a Stream starts small, since most streams carry short messages.
const (
	firstPiece = 256
	maxPiece   = 32 << 10
)

// Stream is a body of net/http.
type Stream struct {
	Reader   io.Reader
	Trailers *http.Header
	// Length is the Content-Length, or UnknownLength.
	Length int64

	read   int64
	buffer []byte
	filled bool
}

// Next implements Body.
func (s *Stream) Next() ([]byte, error) {
	if s.buffer == nil || s.filled && len(s.buffer) < maxPiece {
		s.buffer = make([]byte, min(max(firstPiece, min(s.Length, maxPiece)+1, 16*int64(len(s.buffer))), maxPiece))
	}
	n, err := s.Reader.Read(s.buffer)
	s.read += int64(n)
	s.filled = n == len(s.buffer)
	if err == nil && s.read == s.Length && !s.filled { // the end follows, and both can be sent together
		var more int
		more, err = s.Reader.Read(s.buffer[n:])
		n += more
	}
	return s.buffer[:n], err
}

// Ready implements Body.
func (*Stream) Ready() bool { return false }

// Trailer implements Body.
func (s *Stream) Trailer() Header {
	if len(*s.Trailers) == 0 {
		return nil
	}
	return FromHTTP(*s.Trailers, nil)
}
