package content

import (
	"errors"
	"io"
	"sync"

	"supercluster/proxy/internal/message"
)

// pieceSize bounds the pieces of a body, which the connection of the client may copy.
const pieceSize = 64 << 10

var buffers = sync.Pool{New: func() any { return new([pieceSize]byte) }}

// available is embedded in bodies that wait for no peer and have no trailers.
type available struct{}

func (available) Ready() bool             { return true }
func (available) Trailer() message.Header { return nil }

// stream makes res.Length bytes of a file the body of a response, which then owns the file.
func (d *disk) stream(r *message.Request, res *message.Response, f *file, from int64) {
	b := &fileBody{disk: d, request: r, file: f, at: from, end: from + res.Length}
	if res.Source = b; res.Length > 0 && message.HasBody(r.Method, res.Status) {
		res.Body = b
	}
}

type fileBody struct {
	available
	disk    *disk
	request *message.Request
	file    *file
	at, end int64
	buffer  *[pieceSize]byte
}

func (b *fileBody) Next() ([]byte, error) {
	if err := b.disk.enter(b.request); err != nil {
		return nil, err
	}
	defer b.disk.leave()
	if b.buffer == nil {
		b.buffer = buffers.Get().(*[pieceSize]byte)
	}
	n, err := b.file.ReadAt(b.buffer[:min(pieceSize, b.end-b.at)], b.at)
	b.request.Touch()
	if b.at += int64(n); b.at == b.end {
		err = io.EOF
	} else if errors.Is(err, io.EOF) { // the file was truncated
		err = io.ErrUnexpectedEOF
	}
	return b.buffer[:n], err
}

func (b *fileBody) Close() error {
	if b.buffer != nil {
		buffers.Put(b.buffer)
		b.buffer = nil
	}
	return b.file.Close()
}

// setBody makes some bytes the body of a response. They are shared and never modified.
func setBody(r *message.Request, res *message.Response, data []byte) {
	res.Length = int64(len(data))
	if len(data) > 0 && message.HasBody(r.Method, res.Status) {
		res.Body = &memoryBody{request: r, rest: data}
	}
	if !message.HasBody("", res.Status) {
		res.Length = message.UnknownLength
	}
}

type memoryBody struct {
	available
	request *message.Request
	rest    []byte
}

func (b *memoryBody) Next() ([]byte, error) {
	n := min(pieceSize, len(b.rest))
	piece := b.rest[:n:n]
	if b.rest = b.rest[n:]; len(b.rest) == 0 {
		return piece, io.EOF
	}
	b.request.Touch()
	return piece, nil
}
