package message

import (
	"io"
	"net/http"
	"sync/atomic"
)

var errUnreadable = &Rejection{Status: http.StatusInternalServerError, Text: "the buffered request body cannot be read"}

// Stored is a request body that has been received completely, so that each attempt and mirror can read it at
// its own pace. Any goroutine may call Close.
type Stored struct {
	*storage
	reader *Request
	offset int64
	buffer []byte
	closed atomic.Bool
}

type storage struct {
	data    io.ReaderAt
	size    int64
	open    atomic.Int64
	release func()
}

// Store replaces the body of a request. release, if set, is called once the request and its copies have ended.
func (r *Request) Store(data io.ReaderAt, size int64, release func()) {
	body := (&storage{data: data, size: size, release: release}).Open(r)
	r.Body, r.Length = body, size
	r.OnFinish(func(*Response) { _ = body.Close() })
}

// Open returns the body from its start. Reading it restarts the idle timeout of r. It must be closed.
func (s *storage) Open(r *Request) *Stored {
	s.open.Add(1)
	return &Stored{storage: s, reader: r}
}

// Next implements Body.
func (s *Stored) Next() ([]byte, error) {
	if s.buffer == nil {
		s.buffer = make([]byte, min(s.size, maxPiece))
	}
	piece := s.buffer[:min(s.size-s.offset, maxPiece)]
	if n, _ := s.data.ReadAt(piece, s.offset); n < len(piece) || s.closed.Load() {
		return nil, errUnreadable
	}
	s.reader.Touch()
	if s.offset += int64(len(piece)); s.offset == s.size {
		return piece, io.EOF
	}
	return piece, nil
}

// Ready implements Body.
func (*Stored) Ready() bool { return true }

// Trailer implements Body.
func (*Stored) Trailer() Header { return nil }

// Close ends this use of the body. Further calls have no effect.
func (s *Stored) Close() error {
	if !s.closed.Swap(true) && s.open.Add(-1) == 0 && s.release != nil {
		s.release()
	}
	return nil
}
