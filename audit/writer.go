package audit

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"supercluster/internal/base/atomicfile"
)

// writer chains the queued entries and appends them to the current file. One goroutine owns it.
type writer struct {
	log   *Log
	chain chain
	// spare is the buffer that replaces the queue.
	spare []byte
	// unwritten has the lines that are chained but not in a file, and written is the last one that is.
	unwritten []byte
	written   link

	// file is nil until an entry needs one.
	file    *os.File
	info    fs.FileInfo
	segment segment
	created time.Time
	// appendTo writes to the file. Tests replace it to fill the disk.
	appendTo func(*os.File, []byte) (int, error)
}

// progress is the state of the writer after a flush.
type progress struct {
	file      *os.File
	written   link
	unwritten int
}

// keptBuffer is the largest buffer that is reused after a burst.
const keptBuffer = 1 << 20

// flush chains the queued entries and writes as many lines as the disk accepts.
func (w *writer) flush() progress {
	if written := w.chainQueue(); written != nil {
		defer close(written)
	}
	if w.file != nil && (!w.fileIntact() || time.Since(w.created) >= w.log.cfg.FileAge) {
		w.closeFile()
	}
	rest := w.unwritten
	for len(rest) > 0 {
		n, err := w.write(rest)
		rest = rest[n:]
		w.log.waiting.Add(-int64(n))
		if w.log.setFailure(err); err != nil {
			break
		}
	}
	if len(rest) < len(w.unwritten) {
		w.unwritten = reuse(w.unwritten, rest)
	}
	return progress{w.file, w.written, len(w.unwritten)}
}

// reuse returns a buffer that contains rest.
func reuse(buffer, rest []byte) []byte {
	if cap(buffer) > keptBuffer {
		buffer = nil
	}
	return append(buffer[:0], rest...)
}

// chainQueue moves the queued entries to unwritten, and returns the channel of the calls that wait for them, or nil.
func (w *writer) chainQueue() (written chan struct{}) {
	l := w.log
	l.mu.Lock()
	queue := l.queue
	l.queue, written, l.nextWrite = w.spare, l.nextWrite, nil
	l.mu.Unlock()
	before := len(w.unwritten)
	for rest := queue; len(rest) > 0; {
		at, end := int64(binary.LittleEndian.Uint64(rest)), recordHeader+binary.LittleEndian.Uint32(rest[8:])
		// Entries that were queued before the log was opened may be older than its last entry.
		w.unwritten = w.chain.appendLine(w.unwritten, max(at, w.chain.last.time+1), rest[recordHeader:end])
		rest = rest[end:]
	}
	l.waiting.Add(int64(len(w.unwritten) - before - len(queue)))
	w.spare = reuse(queue, nil)
	return written
}

// write appends the lines that fit into the current file, and returns their size.
func (w *writer) write(text []byte) (int, error) {
	if w.file == nil {
		if err := w.createFile(); err != nil {
			return 0, err
		}
	}
	if room := max(0, w.log.cfg.FileSize-w.segment.size); int64(len(text)) > room {
		text = text[:int(room)+bytes.IndexByte(text[room:], '\n')+1]
	}
	n, err := w.appendTo(w.file, text)
	whole := bytes.LastIndexByte(text[:n], '\n') + 1
	if whole < n {
		// If this fails, the next flush finds that the size differs and starts another file.
		_ = w.file.Truncate(w.segment.size + int64(whole))
	}
	if whole > 0 {
		before := w.written.sequence
		w.written, _ = parseLink(text[bytes.LastIndexByte(text[:whole-1], '\n')+1 : whole])
		w.segment.size += int64(whole)
		w.log.counts.written.Add(int64(w.written.sequence - before))
	}
	if w.segment.size >= w.log.cfg.FileSize {
		w.closeFile()
	}
	return whole, err
}

// createFile signs the head first: a file never exists without a head, or after a closed one.
func (w *writer) createFile() error {
	l := w.log
	if err := l.signer.advance(w.written); err != nil {
		return err
	}
	s := segment{first: w.written.sequence + 1}
	f, err := os.OpenFile(filepath.Join(l.cfg.Dir, s.name()), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err = errors.Join(err, atomicfile.Sync(l.cfg.Dir)); err != nil {
		return errors.Join(err, f.Close())
	}
	s.size = info.Size()
	w.file, w.info, w.segment, w.created = f, info, s, time.Now()
	return nil
}

// fileIntact reports whether the open file still has its name and size. Entries that are appended
// to a deleted file would be lost.
func (w *writer) fileIntact() bool {
	info, err := os.Stat(w.file.Name())
	if err == nil && os.SameFile(info, w.info) && info.Size() == w.segment.size {
		return true
	}
	w.log.cfg.Log.Error("another program changed or removed an audit file; continuing in a new file", "file", w.file.Name())
	return false
}

func (w *writer) closeFile() {
	if err := errors.Join(w.log.sync(progress{file: w.file}), w.file.Close()); err != nil {
		w.log.setFailure(err)
	}
	w.file = nil
	w.log.counts.rotations.Add(1)
}

// setFailure records the result of a write to the disk, and logs changes.
func (l *Log) setFailure(err error) {
	if err == nil {
		if l.failure.Swap(nil) != nil {
			l.cfg.Log.Info("the audit log is writable again")
		}
		return
	}
	if failed := err; l.failure.Swap(&failed) == nil {
		l.cfg.Log.Error("cannot write the audit log: entries wait in memory, and writes are rejected when the buffer is full", "error", err)
	}
}

// causeOf describes a disk error without its path.
func causeOf(err error) string {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno.Error()
	}
	return "the disk reports an error"
}
