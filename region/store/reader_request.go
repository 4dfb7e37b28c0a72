package store

import (
	"bytes"

	"supercluster/region/record"
)

// Each write with a request ID looks that ID up, and then reads the oldest ID to forget it. Both reads tend to be next to
// those of the previous write, where an iterator is much faster than a search of every table.

// The IDs of the Go client start with the time. Those of one second share requestSecond bytes, and those of one
// millisecond requestMoment. Other IDs give the same results, at the cost of an ordinary read.
const requestSecond, requestMoment = 6, 8

var (
	requestIDAt  = len(record.AppendRequestKey(nil, 0, ""))
	requestAgeAs = record.AppendRequestAgeKey(nil, 0, 0)[requestIDAt-1]
)

// requestReads is what a reader remembers of its reads of request IDs.
type requestReads struct {
	previous []byte
	// empty says whether the range [from, to) has no rows.
	from, to []byte
	empty    bool
	ages     int
}

// getRequest is Get for a row of SpaceRequests.
func (r *reader) getRequest(key []byte) ([]byte, bool, error) {
	q := &r.requests
	if len(key) < requestIDAt+requestMoment || r.ranges.open {
		return r.Get(key)
	}
	if key[requestIDAt-1] == requestAgeAs {
		if q.ages++; q.ages == 1 {
			return r.Get(key)
		}
		return r.firstIn(key, append(bytes.Clone(key), 0))
	}
	if q.empty && within(key, q.from, q.to) {
		return nil, false, nil
	}
	second, moment := key[:requestIDAt+requestSecond], key[:requestIDAt+requestMoment]
	if bytes.Equal(q.previous, second) && !bytes.Equal(q.from, moment) && !q.empty {
		q.from, q.to = append(q.from[:0], moment...), record.PrefixSuccessor(bytes.Clone(second))
		_, found, err := r.firstIn(q.from, q.to)
		if q.empty = !found && err == nil; !found {
			return nil, false, err
		}
	}
	q.previous = append(q.previous[:0], second...)
	return r.Get(key)
}

// firstIn returns the value of the first row in [from, to), which is valid until the next read.
func (r *reader) firstIn(from, to []byte) ([]byte, bool, error) {
	it, err := r.openRange(from, to)
	if err != nil {
		return nil, false, err
	}
	found := it.Next()
	return it.Value(), found, it.Close()
}
