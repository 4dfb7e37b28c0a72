package httpsource

import (
	"encoding/json"
	"io"

	"supercluster/internal/fault"
)

// Stream decodes a sequence of JSON values, each of a limited size. It is not safe for concurrent use.
type Stream struct {
	reader  *limitedReader
	decoder *json.Decoder
}

// NewStream returns a Stream whose values have at most limit bytes.
func NewStream(body io.Reader, limit int) *Stream {
	reader := &limitedReader{from: body, limit: limit}
	return &Stream{reader: reader, decoder: json.NewDecoder(reader)}
}

// Next decodes the next value. It returns io.EOF if the body ends between two values.
func (s *Stream) Next(into any) error {
	s.reader.start = s.decoder.InputOffset()
	return s.decoder.Decode(into)
}

// limitedReader fails instead of reading more than limit bytes beyond the offset start.
type limitedReader struct {
	from          io.Reader
	limit         int
	start, offset int64
}

func (r *limitedReader) Read(p []byte) (int, error) {
	left := r.start + int64(r.limit) - r.offset
	if left <= 0 {
		return 0, fault.New(fault.TooLarge, "a response of the source is larger than %s", fault.Size(r.limit))
	}
	n, err := r.from.Read(p[:min(int64(len(p)), left)])
	r.offset += int64(n)
	return n, err
}
