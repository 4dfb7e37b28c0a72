package httpsource

import (
	"encoding/json"
	"io"

	"supercluster/internal/base/fault"
)

// MaxElements limits the elements of all arrays in one value. The size alone does not bound the memory, since an empty
// element is decoded into a whole struct.
const MaxElements = 1_000_000

// Stream decodes a sequence of JSON values, each of a limited size. It is not safe for concurrent use.
type Stream struct {
	reader  *limitedReader
	counter *elementCounter
	decoder *json.Decoder
}

// NewStream returns a Stream whose values have at most limit bytes.
func NewStream(body io.Reader, limit int) *Stream {
	reader := &limitedReader{from: body, limit: limit}
	counter := &elementCounter{from: reader}
	return &Stream{reader: reader, counter: counter, decoder: json.NewDecoder(counter)}
}

// Next decodes the next value. It returns io.EOF if the body ends between two values.
func (s *Stream) Next(into any) error {
	s.reader.start, s.counter.elements = s.decoder.InputOffset(), 0
	return s.decoder.Decode(into)
}

// elementCounter fails once the JSON that it has read has too many array elements.
type elementCounter struct {
	from     io.Reader
	elements int
	// open has the brackets and braces that are not closed. The decoder limits their depth.
	open              []byte
	inString, escaped bool
}

func (c *elementCounter) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	for _, b := range p[:n] {
		switch last := len(c.open) - 1; {
		case c.escaped:
			c.escaped = false
		case b == '"':
			c.inString = !c.inString
		case c.inString:
			c.escaped = b == '\\'
		case b == '[' || b == '{':
			c.open = append(c.open, b)
		case b == ']' || b == '}':
			c.open = c.open[:max(last, 0)]
		case b == ',' && last >= 0 && c.open[last] == '[':
			c.elements++
		}
	}
	if c.elements >= MaxElements {
		return 0, fault.New(fault.TooLarge, "a response of the source has more than %d list elements", MaxElements)
	}
	return n, err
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
