package transform

import (
	"bytes"
	"net/http"
	"strings"

	"supercluster/proxy/internal/message"
)

// pieceBytes is the most that is compressed in one step.
const pieceBytes = 32 << 10

var errPayloadTooLarge = &message.Rejection{Status: http.StatusRequestEntityTooLarge, Text: "Payload Too Large"}

// mediaType returns the Content-Type in lower case, without parameters.
func mediaType(h message.Header) string {
	kind := strings.TrimSpace(h.Get("content-type"))
	if end := strings.IndexAny(kind, " \t;,"); end >= 0 {
		kind = kind[:end]
	}
	return strings.ToLower(kind)
}

func isGRPC(kind string) bool {
	return kind == "application/grpc" || strings.HasPrefix(kind, "application/grpc+")
}

func isJSON(h message.Header) bool {
	kind := mediaType(h)
	return kind == "application/json" || kind == "text/json" || strings.HasSuffix(kind, "+json") && !strings.HasPrefix(kind, "application/grpc")
}

func isCompressed(h message.Header) bool {
	coding, found := h.Lookup("content-encoding")
	return found && !strings.EqualFold(coding, "identity")
}

func removeDigests(h *message.Header) {
	removeHeaders(h, "content-md5", "digest", "content-digest", "repr-digest")
}

func removeHeaders(h *message.Header, names ...string) {
	for _, name := range names {
		h.Del(name)
	}
}

// setBody gives a request a body of known length, without trailers.
func setBody(r *message.Request, data []byte) {
	switch r.Header.Del("trailer"); {
	case len(data) == 0:
		r.Body, r.Length = nil, 0
	case len(data) <= message.MaxInlineBody:
		r.Body, r.Length = message.Bytes(data), int64(len(data))
	default:
		r.Store(bytes.NewReader(data), int64(len(data)), nil)
	}
}
