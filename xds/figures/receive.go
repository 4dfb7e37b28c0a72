package figures

import (
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"supercluster/internal/base/fault"
	"supercluster/xds/envoystats"
)

// decoder has the memory for processing one report.
type decoder struct {
	envoystats.Decoder
	indexer
	encoded []byte
}

// newDecoders returns a decoder for each report that may be processed at the same time. Half of the cores are left to Raft and xDS.
func newDecoders() chan *decoder {
	decoders := make(chan *decoder, max(1, runtime.GOMAXPROCS(0)/2))
	for range cap(decoders) {
		decoders <- &decoder{}
	}
	return decoders
}

// Report is a StreamMetricsMessage that stays encoded, since all of its fields are unknown to an empty message. Any protobuf
// codec can read it, and one that knows the type can call Set or Hold instead.
type Report struct {
	emptypb.Empty
	held mem.BufferSlice
}

// Set makes an encoded message the content of the report.
func (r *Report) Set(encoded []byte) { r.ProtoReflect().SetUnknown(encoded) }

// Hold is Set without a copy. It keeps a reference to the buffers until the report has been processed.
func (r *Report) Hold(encoded mem.BufferSlice) {
	encoded.Ref()
	r.held = append(r.held, encoded...)
}

// bytes returns the encoded message, for which it may use a buffer.
func (r *Report) bytes(buffer *[]byte) []byte {
	switch len(r.held) {
	case 0:
		return r.ProtoReflect().GetUnknown()
	case 1:
		return r.held[0].ReadOnlyData()
	}
	size := r.held.Len()
	*buffer = slices.Grow((*buffer)[:0], size)[:size]
	r.held.CopyTo(*buffer)
	return *buffer
}

func (r *Report) release() {
	r.held.Free()
	*r = Report{}
}

// silence measures how long a stream has sent nothing.
type silence struct {
	timer *time.Timer
	limit atomic.Int64
}

func (s *silence) restart() { s.timer.Reset(time.Duration(s.limit.Load())) }

// take processes the reports of a stream until it ends.
func (s *Server) take(g grpc.ServerStream) error {
	aborted := make(chan error, 1)
	abort := func(code codes.Code, cause error) {
		select {
		case aborted <- cause:
			interrupt(g, status.New(code, cause.Error()))
		default:
		}
	}
	defer context.AfterFunc(s.alive, func() { abort(codes.Unavailable, errStopping()) })()
	silent := &silence{}
	silent.limit.Store(int64(s.limits.Silent))
	silent.timer = time.AfterFunc(s.limits.Silent, func() {
		abort(codes.DeadlineExceeded, fault.New(fault.Deadline, "the proxy sent nothing for %s", time.Duration(silent.limit.Load())))
	})
	defer silent.timer.Stop()
	err := s.receive(g, silent)
	switch {
	case len(aborted) > 0:
		return <-aborted
	case errors.Is(err, io.EOF):
		return nil
	}
	return err
}

// interrupt ends a stream whose handler waits for a message. The public API of gRPC would need a second goroutine for
// each stream. TestFigures_Limits fails if this method goes away.
func interrupt(g grpc.ServerStream, reason *status.Status) {
	if t, ok := grpc.ServerTransportStreamFromContext(g.Context()).(interface{ WriteStatus(*status.Status) error }); ok {
		_ = t.WriteStatus(reason) // an error means that the stream has ended
	}
}

func (s *Server) receive(g grpc.ServerStream, silent *silence) (err error) {
	var from *proxy
	var report Report
	defer func() {
		report.release()
		s.forget(from)
	}()
	pace := rate.NewLimiter(rate.Limit(s.limits.Messages), max(1, int(5*s.limits.Messages)))
	for last := (time.Time{}); ; report.release() {
		if err := g.RecvMsg(&report); err != nil {
			return err
		}
		silent.restart()
		now := time.Now()
		if !pace.AllowN(now, 1) {
			return fault.New(fault.Exhausted, "the proxy sends more than %g messages per second", s.limits.Messages)
		}
		if now.Sub(last) > 2*maxYield { // more frequent messages would accumulate
			s.priority.yield()
		}
		if last = now; from == nil {
			if from, err = s.identify(g.Context(), &report); err != nil {
				return err
			}
			silent.limit.Add(int64(max(0, from.Interval-period)))
			silent.restart()
		}
		if err := s.process(from, &report); err != nil {
			return err
		}
	}
}

// firstReports has buffers for reading the node in a report, which does not wait for a decoder.
var firstReports = sync.Pool{New: func() any { return new([]byte) }}

func (s *Server) identify(ctx context.Context, report *Report) (*proxy, error) {
	buffer, _ := firstReports.Get().(*[]byte)
	node, err := envoystats.Node(report.bytes(buffer))
	firstReports.Put(buffer)
	if err != nil {
		return nil, undecodable(err)
	}
	who, err := s.cfg.Identify(ctx, node)
	if err != nil {
		return nil, err
	}
	return s.join(who), nil
}

// read decodes a report. It omits the names if the proxy has an index of them.
func (d *decoder) read(from *proxy, report *Report) (_ []envoystats.Stat, named bool, _ error) {
	encoded := report.bytes(&d.encoded)
	if from.layout != (envoystats.Layout{}) && from.Reported == nil {
		if stats, layout, err := d.Values(encoded); err != nil || layout == from.layout {
			return stats, false, err
		}
	}
	stats, err := d.Decode(encoded)
	return stats, true, err
}

// process adds a report. It keeps the index of the names for the next one, if Limits.Indexed has room.
func (s *Server) process(from *proxy, report *Report) error {
	d := s.awaitDecoder(from)
	if d == nil {
		return nil
	}
	defer func() { s.decoders <- d }()
	stats, named, err := d.read(from, report)
	if err != nil {
		return undecodable(err)
	}
	if named {
		x, entries := d.indexOf(stats)
		from.layout, from.index = d.Layout(), x
		if from.Follower != nil {
			entries += from.Follower.Resolve(stats)
		}
		if !s.reserve(from, entries) {
			defer from.dropIndex()
		}
	}
	now := time.Now()
	s.add(from, stats, now)
	if from.Follower != nil {
		from.Follower.Add(stats, from.period, now)
	}
	if from.Reported != nil {
		from.Reported(stats, from.period)
	}
	return nil
}

// awaitDecoder returns nil for a report that waits too long, since the later reports of every proxy would otherwise
// accumulate in memory.
func (s *Server) awaitDecoder(from *proxy) *decoder {
	select {
	case d := <-s.decoders:
		return d
	default:
	}
	late := time.NewTimer(s.limits.Wait)
	defer late.Stop()
	select {
	case d := <-s.decoders:
		return d
	case <-late.C:
		s.skipped.Add(1)
		if from.Skipped != nil {
			from.Skipped()
		}
	case <-s.alive.Done():
	}
	return nil
}

func undecodable(err error) error {
	return fault.Wrap(fault.Invalid, err, "cannot decode the request: %v", err)
}
