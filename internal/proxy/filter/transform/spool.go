package transform

import (
	"bytes"
	"errors"
	"io"
	"os"
)

var errDiskLimit = errors.New("the temporary files of all requests have reached their limit")

// spool holds one body, either in data or in a file without a name. It takes its share of the buffers as the
// bytes arrive, so a client cannot reserve space by declaring a length.
type spool struct {
	buffers      *Buffers
	inMemory     int64
	size, onDisk int64
	data         []byte
	file         *os.File
}

func (s *spool) write(piece []byte) error {
	if s.size += int64(len(piece)); s.file != nil {
		return s.writeFile(piece)
	}
	if s.size <= s.inMemory && s.buffers.memory.TryAcquire(int64(len(piece))) {
		s.data = append(s.data, piece...)
		return nil
	}
	if err := s.moveToFile(); err != nil {
		return err
	}
	return s.writeFile(piece)
}

func (s *spool) moveToFile() (err error) {
	if s.file, err = os.CreateTemp(s.buffers.dir, "request-body-"); err != nil {
		return err
	}
	if err := os.Remove(s.file.Name()); err != nil {
		return err
	}
	defer s.releaseMemory()
	return s.writeFile(s.data)
}

func (s *spool) writeFile(piece []byte) error {
	if !s.buffers.disk.TryAcquire(int64(len(piece))) {
		return errDiskLimit
	}
	s.onDisk += int64(len(piece))
	_, err := s.file.Write(piece)
	return err
}

func (s *spool) content() io.ReaderAt {
	if s.file != nil {
		return s.file
	}
	return bytes.NewReader(s.data)
}

func (s *spool) releaseMemory() {
	s.buffers.memory.Release(int64(len(s.data)))
	s.data = nil
}

func (s *spool) release() {
	if s.releaseMemory(); s.file != nil {
		_ = s.file.Close()
		s.buffers.disk.Release(s.onDisk)
	}
}
