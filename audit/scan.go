package audit

import (
	"bytes"
	"context"
	"slices"
	"sort"
)

// span selects the entries of a log with after < time <= through.
type span struct {
	after, through int64
	backward       bool
}

// scan calls each with the entries in a span, until it returns false. It skips damaged lines.
func (l *Log) scan(ctx context.Context, in span, each func(line []byte, at link) bool) error {
	s, err := l.snapshot(ctx)
	if err != nil {
		return err
	}
	done := false
	visit := func(line []byte) bool {
		at, ok := parseLink(line)
		switch {
		case !ok:
		case at.time <= in.after:
			done = in.backward
		case at.time > in.through:
			done = !in.backward
		default:
			done = !each(line, at)
		}
		return !done
	}
	var parts []func(use func(lines) error) error
	for _, f := range l.overlapping(s.files, in) {
		parts = append(parts, func(use func(lines) error) error { return f.read(l.cfg.Dir, use) })
	}
	parts = append(parts, func(use func(lines) error) error {
		return use(lines{bytes.NewReader(s.unwritten), 0, int64(len(s.unwritten))})
	})
	if in.backward {
		slices.Reverse(parts)
	}
	for _, read := range parts {
		if err := read(func(all lines) error { return in.visit(all, visit) }); err != nil || done {
			return err
		}
	}
	return nil
}

// visit passes the lines of a file, starting near the beginning of the span.
func (in span) visit(all lines, each func(line []byte) bool) error {
	if in.backward {
		near, err := all.around(in.through)
		if err != nil {
			return err
		}
		return lines{all.from, all.start, near.end}.backward(each)
	}
	near, err := all.around(in.after)
	if err != nil {
		return err
	}
	return lines{all.from, near.start, all.end}.forward(each)
}

// overlapping omits files that lie before the beginning of a span, in its direction. It keeps files
// whose times it cannot read.
func (l *Log) overlapping(files []segment, in span) []segment {
	endsAfter := func(at int64, unreadable bool) int {
		return sort.Search(len(files), func(i int) bool {
			if last, _ := files[i].last(l.cfg.Dir); last.sequence > 0 {
				return last.time > at
			}
			return unreadable
		})
	}
	if in.backward {
		return files[:min(len(files), endsAfter(in.through, false)+1)]
	}
	return files[endsAfter(in.after, true):]
}
