package flags

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"strconv"
)

const (
	// buckets is the number of parts into which a split divides contexts: 100 for each percent.
	buckets = 10000
	// maxSafeInteger is the largest integer that every language reads from JSON exactly.
	maxSafeInteger = 1<<53 - 1
)

type split struct {
	by     attribute
	seed   string
	shares []share
}

type share struct {
	end    uint64 // the first bucket after the share
	result Result
}

// choose returns the result of the context's share, or nil if the context has no usable key.
func (s *split) choose(ctx Context) *Result {
	var buf [256]byte
	input := append(append(buf[:0], s.seed...), 0)
	switch key := s.by.find(ctx); {
	case key.kind == kindString && key.text != "":
		input = append(input, key.text...)
	case key.kind == kindNumber && key.number == math.Trunc(key.number) && math.Abs(key.number) <= maxSafeInteger:
		input = strconv.AppendInt(input, int64(key.number), 10)
	default:
		return nil
	}
	sum := sha256.Sum256(input)
	bucket := uint64(binary.BigEndian.Uint32(sum[:])) * buckets >> 32
	i := 0
	for bucket >= s.shares[i].end { // the last share ends at buckets
		i++
	}
	return &s.shares[i].result
}
