package audit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"
)

// snapshot is the contents of a log at one moment.
type snapshot struct {
	files []segment
	// open is set if the last file still grows.
	open    bool
	written link
	// unwritten has the lines that follow those in the files. The writer does not modify it.
	unwritten []byte
	err       error
}

// snapshot flushes the log and returns its contents.
func (l *Log) snapshot(ctx context.Context) (snapshot, error) {
	s, err := onWriter(ctx, l, func() snapshot {
		p := l.writer.flush()
		files, err := listSegments(l.cfg.Dir)
		return snapshot{files, p.file != nil, p.written, append([]byte(nil), l.writer.unwritten...), err}
	})
	return s, errors.Join(err, s.err)
}

// expire deletes the oldest files while they exceed the size limit or contain only expired entries.
func (l *Log) expire(ctx context.Context) error {
	release, err := acquire(ctx, l.pinned)
	if err != nil {
		return err
	}
	defer release()
	s, err := l.snapshot(ctx)
	if err != nil {
		return err
	}
	count, total, last, err := l.expired(&s)
	l.counts.size.Store(total)
	if err != nil || count == 0 {
		return err
	}
	first := s.written.sequence + 1
	if count < len(s.files) {
		first = s.files[count].first
	}
	err = l.signer.update(func(h *head) {
		if first <= h.First {
			return // a crash interrupted the deletion
		}
		if h.First, h.Before = first, ""; last.sequence+1 == first {
			h.Before = string(last.hash[:])
		}
		if h.Last < last.sequence { // the file was synced when it was closed
			h.Last, h.Hash = last.sequence, string(last.hash[:])
		}
	})
	for i := 0; err == nil && i < count; i++ {
		err = os.Remove(filepath.Join(l.cfg.Dir, s.files[i].name()))
	}
	return err
}

// expired returns how many files to delete, the size of the others, and the last deleted entry.
func (l *Log) expired(s *snapshot) (count int, total int64, last link, err error) {
	for _, f := range s.files {
		total += f.size
	}
	oldest := time.Now().Add(-l.cfg.Retention).UnixNano()
	for i, f := range s.files {
		newest := i == len(s.files)-1
		if newest && s.open {
			break
		}
		end, err := f.last(l.cfg.Dir)
		if err != nil {
			return 0, total, last, err
		}
		// A file that has lost its entries expires by its modification time.
		if aged := end.time < oldest && (end.sequence > 0 || l.olderThan(f, oldest)); !aged && (total <= l.cfg.MaxSize || newest) {
			break
		}
		count, total, last = count+1, total-f.size, end
	}
	return count, total, last, nil
}

func (l *Log) olderThan(f segment, at int64) bool {
	info, err := os.Stat(filepath.Join(l.cfg.Dir, f.name()))
	return err == nil && info.ModTime().UnixNano() < at
}
