package audit

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// segment is one file of a log. Its name contains the sequence number of its first entry.
type segment struct {
	first uint64
	size  int64
}

func (s segment) name() string { return fmt.Sprintf("audit-%016d.jsonl", s.first) }

// listSegments returns the files of a log, oldest first. A missing directory has none.
func listSegments(dir string) ([]segment, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var all []segment
	for _, e := range entries {
		first, err := strconv.ParseUint(strings.TrimSuffix(strings.TrimPrefix(e.Name(), "audit-"), ".jsonl"), 10, 63)
		if err != nil || first == 0 || (segment{first: first}).name() != e.Name() {
			continue
		}
		switch info, err := os.Stat(filepath.Join(dir, e.Name())); {
		case errors.Is(err, fs.ErrNotExist): // deleted by retention
		case err != nil:
			return nil, err
		case info.Mode().IsRegular():
			all = append(all, segment{first, info.Size()})
		}
	}
	return all, nil
}

// read calls use with the contents of a file. It does nothing if the file has been deleted.
func (s segment) read(dir string, use func(lines) error) error {
	f, err := os.Open(filepath.Join(dir, s.name()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(use(lines{f, 0, s.size}), f.Close())
}

// last returns the last entry of a file, or the zero link if it has none.
func (s segment) last(dir string) (last link, err error) {
	err = s.read(dir, func(all lines) error {
		return all.backward(func(line []byte) bool {
			var ok bool
			last, ok = parseLink(line)
			return !ok
		})
	})
	return last, err
}

// lines is a range of bytes that starts at the beginning of a line. Its methods pass each line with
// its newline, until the function returns false. A line longer than maxLine is passed in pieces.
type lines struct {
	from       io.ReaderAt
	start, end int64
}

func (l lines) forward(each func(line []byte) bool) error {
	size := l.end - l.start
	r := bufio.NewReaderSize(io.NewSectionReader(l.from, l.start, size), int(min(size+1, maxLine)))
	for {
		line, err := r.ReadSlice('\n')
		if len(line) > 0 && !each(line) || errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
	}
}

func (l lines) backward(each func(line []byte) bool) error {
	buffer := make([]byte, max(0, min(l.end-l.start, maxLine)))
	for end := l.end; end > l.start; {
		start := max(l.start, end-maxLine)
		block := buffer[:end-start]
		if n, err := l.from.ReadAt(block, start); n < len(block) {
			return err
		}
		for len(block) > 0 {
			at := bytes.LastIndexByte(block[:len(block)-1], '\n') + 1
			if at == 0 && start > l.start && len(block) < maxLine {
				break // the line starts in the previous block
			}
			if !each(block[at:]) {
				return nil
			}
			block = block[:at]
		}
		end = start + int64(len(block))
	}
	return nil
}

// bisectTo is the size of a range that is scanned instead of being divided further.
const bisectTo = 64 << 10

// around narrows the range to the lines near a time: earlier lines precede the result, and later
// lines follow it.
func (l lines) around(at int64) (lines, error) {
	for l.end-l.start > bisectTo {
		var found link
		offset, ok := l.start+(l.end-l.start)/2, false
		err := lines{l.from, offset, min(l.end, offset+bisectTo/2)}.forward(func(line []byte) bool {
			if found, ok = parseLink(line); !ok {
				offset += int64(len(line))
			}
			return !ok
		})
		switch {
		case err != nil || !ok:
			return l, err
		case found.time > at:
			l.end = offset
		default:
			l.start = offset
		}
	}
	return l, nil
}

// overwrite writes to the start of an existing file, and syncs it.
func overwrite(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
