package standalone

import (
	"context"
	"os"
	"slices"
	"time"

	"supercluster/api/document/docfile"
	"supercluster/internal/base/fault"
)

const (
	// pollInterval is how often the files are examined. A change is read once they have been the same for one interval.
	pollInterval = 250 * time.Millisecond
	// maxWriterWait bounds the wait for a process that has a changed file open for writing, but does not write.
	maxWriterWait = 10 * time.Second
)

// fileState is the metadata of a file, after symbolic links are resolved. info is nil if the file cannot be examined.
type fileState struct {
	path string
	info os.FileInfo
}

type snapshot []fileState

// examine returns the state of the files that some paths stand for. Reading them reports any error.
func examine(paths []string) (s snapshot) {
	files, _ := docfile.Files(paths)
	for _, path := range files {
		info, _ := os.Stat(path)
		s = append(s, fileState{path, info})
	}
	return s
}

func (s snapshot) equal(other snapshot) bool {
	return slices.EqualFunc(s, other, func(x, y fileState) bool {
		a, b := x.info, y.info
		if a == nil || b == nil {
			return x == y
		}
		return x.path == y.path && os.SameFile(a, b) && a.Size() == b.Size() && a.Mode() == b.Mode() && a.ModTime().Equal(b.ModTime())
	})
}

// check rejects an empty file, which is usually one whose writer has failed. Unless the files are read only once, it
// also rejects pipes.
func (s snapshot) check(once bool) error {
	for _, f := range s {
		switch {
		case f.path == "-" || f.info != nil && !f.info.Mode().IsRegular():
			if !once {
				return fault.Field("--file", "%s is not a regular file, so it cannot be reloaded", f.path).WithHint("save the documents in a file")
			}
		case f.info != nil && f.info.Size() == 0:
			return fault.New(fault.Invalid, "%s is empty", f.path).WithHint("add documents to the file, or remove it")
		}
	}
	return nil
}

func (s snapshot) beingWritten() bool {
	return slices.ContainsFunc(s, func(f fileState) bool { return f.info != nil && f.info.Mode().IsRegular() && hasWriter(f.path) })
}

// awaitChange returns the state of the files once it differs from read and has settled, when now is signaled, or when
// retry asks for it. It returns false if ctx ends.
func awaitChange(ctx context.Context, paths []string, read snapshot, now <-chan struct{}, retry func() bool) (snapshot, bool) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	last, since := read, time.Now()
	for {
		select {
		case <-ctx.Done():
			return nil, false
		case <-now:
			return examineWritten(ctx, paths), ctx.Err() == nil
		case <-tick.C:
		}
		switch s := examine(paths); {
		case !s.equal(last):
			last, since = s, time.Now()
		case !s.equal(read) && (time.Since(since) > maxWriterWait || !s.beingWritten()):
			return s, true
		case s.equal(read) && retry():
			return s, true
		}
	}
}

// examineWritten is examine once the writers have closed the files. The start of a file could be valid, but lack a restriction.
func examineWritten(ctx context.Context, paths []string) (s snapshot) {
	poll(ctx, maxWriterWait, func() bool {
		s = examine(paths)
		return !s.beingWritten() && s.equal(examine(paths))
	})
	return s
}
