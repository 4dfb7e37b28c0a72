package envoystats

import (
	"encoding/binary"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file decodes fields in the order in which Envoy writes them. It leaves any other encoding, valid or not, to the
// general decoder.

const (
	familyType = 3<<3 | varint
	// doubleField is the size of a field with a double.
	doubleField = 9
)

// cut returns the content of a field of less than 16 KiB at the start of b, and what follows it.
func cut(b []byte, want tag) (content, rest []byte, ok bool) {
	if len(b) < 3 || tag(b[0]) != want {
		return nil, nil, false
	}
	start, size := 2, int(b[1])
	if size >= 0x80 {
		start, size = 3, size&0x7f|int(b[2])<<7
	}
	if size >= 1<<14 || start+size > len(b) {
		return nil, nil, false
	}
	return b[start : start+size], b[start+size:], true
}

// cutFamily splits a family that consists of a name, an optional type and one metric.
func cutFamily(b []byte) (name, metric []byte, ok bool) {
	name, b, _ = cut(b, familyName)
	if len(b) > 2 && tag(b[0]) == familyType && b[1] < 0x80 {
		b = b[2:]
	}
	metric, b, ok = cut(b, familyMetric)
	return name, metric, ok && len(b) == 0
}

// leadingValue decodes the counter or gauge and the time at the start of a metric, and returns the rest.
func leadingValue(b []byte, s *Stat) []byte {
	if len(b) >= 2+doubleField && b[1] == doubleField && tag(b[2]) == numberValue {
		switch value := math.Float64frombits(binary.LittleEndian.Uint64(b[3:])); tag(b[0]) {
		case metricCounter:
			s.Counter, b = value, b[2+doubleField:]
		case metricGauge:
			s.Gauge, b = value, b[2+doubleField:]
		}
	}
	if len(b) > 0 && tag(b[0]) == metricTime {
		if at, n := protowire.ConsumeVarint(b[1:]); n > 0 {
			s.At, b = int64(at), b[1+n:]
		}
	}
	return b
}

// leadingBuckets appends the buckets at the start of b, and returns the rest.
func leadingBuckets(buckets []Bucket, b []byte) ([]Bucket, []byte) {
	for len(b) >= 4+doubleField && tag(b[0]) == histogramBucket && tag(b[2]) == bucketCount {
		count, n := uint64(b[3]), 1
		if count >= 0x80 {
			count, n = protowire.ConsumeVarint(b[3:])
		}
		end := 3 + n + doubleField
		if n < 0 || end > len(b) || int(b[1]) != end-2 || tag(b[3+n]) != bucketBound {
			break
		}
		buckets, b = append(buckets, Bucket{math.Float64frombits(binary.LittleEndian.Uint64(b[4+n:])), count}), b[end:]
	}
	return buckets, b
}
