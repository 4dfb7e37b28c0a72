package accesslog

import (
	"cmp"
	"sync"
)

// Lines returns a function that appends a line to a file without blocking. The file is opened with the first line. An
// empty path is the standard output.
func (s *Set) Lines(path string) func(line []byte) {
	open := sync.OnceValue(func() *queue {
		q, err := s.acquire(destination{path: cmp.Or(path, stdout)})
		if err != nil {
			s.log.Warn("cannot log the calls that are denied or audited", "error", err)
		}
		return q
	})
	return func(line []byte) {
		if q := open(); q != nil {
			q.add(line)
		}
	}
}
