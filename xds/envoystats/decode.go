// Package envoystats decodes the reports of Envoy's metrics service.
//
// Every proxy sends hundreds of statistics every few seconds, and the generated protobuf types allocate each of their fields
// separately. This package reads only the fields that the server uses, into memory that it reuses.
package envoystats

import (
	"cmp"
	"hash/maphash"
	"math"
	"math/bits"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// Stat is a counter, a gauge or a histogram. The fields of the other two are zero.
type Stat struct {
	Name string
	// At is when the proxy read it, in Unix milliseconds of its own clock.
	At             int64
	Counter, Gauge float64
	Samples        uint64
	Buckets        []Bucket
}

// Bucket counts the samples of a histogram up to a bound.
type Bucket struct {
	Bound float64
	Count uint64
}

// tag is the number and the wire type of a field.
type tag uint64

const (
	varint  = tag(protowire.VarintType)
	fixed64 = tag(protowire.Fixed64Type)
	nested  = tag(protowire.BytesType)

	reportIdentifier = 1<<3 | nested
	reportFamily     = 2<<3 | nested
	familyName       = 1<<3 | nested
	familyMetric     = 4<<3 | nested
	metricGauge      = 2<<3 | nested
	metricCounter    = 3<<3 | nested
	metricTime       = 6<<3 | varint
	metricHistogram  = 7<<3 | nested
	numberValue      = 1<<3 | fixed64
	histogramSamples = 1<<3 | varint
	histogramBucket  = 3<<3 | nested
	bucketCount      = 1<<3 | varint
	bucketBound      = 2<<3 | fixed64
)

// maxRetained bounds the statistics and the buckets for which a Decoder keeps memory.
const maxRetained = 1 << 16

// Decoder decodes encoded StreamMetricsMessages. The zero value is ready. It is not safe for concurrent use.
type Decoder struct {
	stats   []Stat
	buckets []Bucket
	err     error
	named   bool
	digest  uint64
}

// Layout identifies the names of the statistics in a report, and their order. It is comparable within one process.
type Layout struct {
	stats  int
	digest uint64
}

// The size of an index of a layout is measured in entries of roughly equal memory.
const (
	// PositionsPerEntry is how many positions of statistics count as one entry.
	PositionsPerEntry = 16
	nameBytesPerEntry = 128
)

// Entries returns how many entries an index is charged for keeping a name, or parts of it.
func Entries(name string) int { return 1 + len(name)/nameBytesPerEntry }

var seed = maphash.MakeSeed()

// Node returns the node in a report, or nil. Only the first report of a stream has one.
func Node(report []byte) (*corev3.Node, error) {
	var d Decoder
	var id metricsv3.StreamMetricsMessage_Identifier
	for f := (field{rest: report}); d.next(&f); {
		if f.tag == reportIdentifier {
			d.err = proto.UnmarshalOptions{Merge: true}.Unmarshal(f.bytes, &id)
		}
	}
	return id.GetNode(), d.err
}

// Decode returns the statistics in a report. It omits families that do not have exactly one metric, which Envoy never sends.
// The result is valid until the next call, except for the names, which may be kept.
func (d *Decoder) Decode(report []byte) ([]Stat, error) { return d.decode(report, true) }

// Values is Decode without the names, and does not allocate. Reports with equal layouts have the same names.
func (d *Decoder) Values(report []byte) ([]Stat, Layout, error) {
	stats, err := d.decode(report, false)
	return stats, d.Layout(), err
}

// Layout returns the layout of the last decoded report.
func (d *Decoder) Layout() Layout { return Layout{len(d.stats), d.digest} }

func (d *Decoder) decode(report []byte, named bool) ([]Stat, error) {
	if cap(d.stats) > maxRetained || cap(d.buckets) > maxRetained {
		*d = Decoder{}
	}
	d.stats, d.buckets, d.err = d.stats[:0], d.buckets[:0], nil
	d.named, d.digest = named, 0
	for f := (field{rest: report}); len(f.rest) > 0 && d.err == nil; {
		if family, rest, ok := cut(f.rest, reportFamily); ok {
			f.rest = rest
			d.family(family)
		} else if d.next(&f) && f.tag == reportFamily {
			d.family(f.bytes)
		}
	}
	if d.err != nil {
		return nil, d.err
	}
	return d.stats, nil
}

func (d *Decoder) family(encoded []byte) {
	name, metric, ok := cutFamily(encoded)
	if ok {
		d.stat(name, metric)
		return
	}
	metrics := 0
	for f := (field{rest: encoded}); d.next(&f); {
		switch f.tag {
		case familyName:
			name = f.bytes
		case familyMetric:
			metric = f.bytes
			metrics++
		}
	}
	if metrics == 1 {
		d.stat(name, metric)
	}
}

func (d *Decoder) stat(name, metric []byte) {
	d.stats = append(d.stats, Stat{})
	s, first := &d.stats[len(d.stats)-1], len(d.buckets)
	if d.named {
		s.Name = string(name)
	}
	const odd = 0x9e3779b97f4a7c15 // multiplying and rotating makes the order matter
	d.digest = bits.RotateLeft64(d.digest*odd, 29) ^ maphash.Bytes(seed, name)
	if metric = leadingValue(metric, s); len(metric) == 0 {
		return
	}
	for f := (field{rest: metric}); d.next(&f); {
		switch f.tag {
		case metricGauge:
			d.number(f.bytes, &s.Gauge)
		case metricCounter:
			d.number(f.bytes, &s.Counter)
		case metricTime:
			s.At = int64(f.number)
		case metricHistogram:
			d.histogram(f.bytes, s)
		}
	}
	if len(d.buckets) > first {
		s.Buckets = d.buckets[first:]
	}
}

func (d *Decoder) number(encoded []byte, value *float64) {
	for f := (field{rest: encoded}); d.next(&f); {
		if f.tag == numberValue {
			*value = math.Float64frombits(f.number)
		}
	}
}

func (d *Decoder) histogram(encoded []byte, s *Stat) {
	for f := (field{rest: encoded}); d.next(&f); {
		switch f.tag {
		case histogramSamples:
			s.Samples = f.number
		case histogramBucket:
			d.bucket(f.bytes)
		}
		d.buckets, f.rest = leadingBuckets(d.buckets, f.rest)
	}
}

func (d *Decoder) bucket(encoded []byte) {
	var b Bucket
	for f := (field{rest: encoded}); d.next(&f); {
		switch f.tag {
		case bucketCount:
			b.Count = f.number
		case bucketBound:
			b.Bound = math.Float64frombits(f.number)
		}
	}
	d.buckets = append(d.buckets, b)
}

// field is a field of a message, and what follows it.
type field struct {
	tag         tag
	number      uint64
	bytes, rest []byte
}

// next advances to the next field. It returns false at the end of the message, and after any error.
func (d *Decoder) next(f *field) bool {
	if len(f.rest) == 0 || d.err != nil {
		return false
	}
	number, kind, n := protowire.ConsumeTag(f.rest)
	if n >= 0 {
		f.tag, f.rest = tag(protowire.EncodeTag(number, kind)), f.rest[n:]
		switch kind {
		case protowire.VarintType:
			f.number, n = protowire.ConsumeVarint(f.rest)
		case protowire.Fixed64Type:
			f.number, n = protowire.ConsumeFixed64(f.rest)
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(f.rest)
		default:
			n = protowire.ConsumeFieldValue(number, kind, f.rest)
		}
	}
	if n < 0 {
		d.err = cmp.Or(d.err, protowire.ParseError(n))
		return false
	}
	f.rest = f.rest[n:]
	return true
}
