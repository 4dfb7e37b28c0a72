package content

import (
	"bytes"
	"errors"
	"io"

	"supercluster/proxy/internal/message"
)

// fill copies the body of a response while it streams to the client.
type fill struct {
	message.Body
	source io.Closer
	store  *store
	length int64
	data   []byte
	// complete is nil once the copy has ended.
	complete func(body []byte)
}

// collect calls complete with the body of a response, unless it is too large, is cut off or has trailers.
func (s *store) collect(res *message.Response, complete func(body []byte)) {
	if res.Body != nil {
		f := &fill{Body: res.Body, source: res.Source, store: s, length: res.Length, complete: complete}
		res.Body, res.Source = f, f
	} else if res.Length <= 0 {
		complete(nil)
	}
}

func (f *fill) Next() ([]byte, error) {
	piece, err := f.Body.Next()
	if f.complete == nil {
		return piece, err
	}
	fits := f.add(piece)
	if fits && errors.Is(err, io.EOF) && len(f.Trailer()) == 0 && (f.length == message.UnknownLength || f.length == int64(len(f.data))) {
		f.complete(bytes.Clone(f.data)) // without the spare capacity
	}
	if !fits || err != nil {
		f.release()
	}
	return piece, err
}

func (f *fill) add(piece []byte) (fits bool) {
	if len(f.data)+len(piece) > maxBody {
		return false
	}
	before := cap(f.data)
	f.data = append(f.data, piece...)
	return f.store.filling.Add(int64(cap(f.data)-before)) <= maxFilling
}

func (f *fill) release() {
	f.store.filling.Add(-int64(cap(f.data)))
	f.data, f.complete = nil, nil
}

func (f *fill) Close() error {
	if f.release(); f.source == nil {
		return nil
	}
	return f.source.Close()
}
