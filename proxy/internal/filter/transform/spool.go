package transform

import (
	"bytes"
	"io"
	"os"
)

// spool holds one body, either in data or in a file without a name. It takes its share of the buffers as the
// bytes arrive, so a client cannot reserve space by declaring a length.
type spool struct {
	buffers        *Buffers
	inMemory, size int64
	// shared is the part of data that counts toward totalMemory.
	shared int64
	data   []byte
	file   *os.File
}

func (s *spool) write(piece []byte) error {
	if s.size += int64(len(piece)); s.file == nil {
		more := max(s.size-spoolMemory, 0) - s.shared
		if s.size <= s.inMemory && s.buffers.memory.TryAcquire(more) {
			s.data, s.shared = append(s.data, piece...), s.shared+more
			return nil
		}
		if err := s.moveToFile(); err != nil {
			return err
		}
	}
	return s.buffers.disk.write(s.file, piece)
}

func (s *spool) moveToFile() (err error) {
	if s.file, err = s.buffers.disk.create(s.buffers.dir); err != nil {
		return err
	}
	defer s.releaseMemory()
	return s.buffers.disk.write(s.file, s.data)
}

func (s *spool) content() io.ReaderAt {
	if s.file != nil {
		return s.file
	}
	return bytes.NewReader(s.data)
}

func (s *spool) releaseMemory() {
	s.buffers.memory.Release(s.shared)
	s.data, s.shared = nil, 0
}

func (s *spool) release() {
	if s.releaseMemory(); s.file != nil {
		s.buffers.disk.release(s.file)
	}
}
