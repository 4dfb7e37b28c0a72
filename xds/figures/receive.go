package figures

import (
	"context"
	"errors"
	"io"
	"runtime"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"supercluster/internal/fault"
	"supercluster/xds/envoystats"
)

// newDecoders returns a decoder for each report that may be processed at the same time. Half of the cores are left to Raft and xDS.
func newDecoders() chan *envoystats.Decoder {
	decoders := make(chan *envoystats.Decoder, max(1, runtime.GOMAXPROCS(0)/2))
	for range cap(decoders) {
		decoders <- &envoystats.Decoder{}
	}
	return decoders
}

// Report is a StreamMetricsMessage that stays encoded, since all of its fields are unknown to an empty message. Any protobuf
// codec can read it, and one that knows the type can call Set instead.
type Report struct{ emptypb.Empty }

// Set makes an encoded message the content of the report.
func (r *Report) Set(encoded []byte) { r.ProtoReflect().SetUnknown(encoded) }

func receive(g grpc.ServerStream) ([]byte, error) {
	var m Report
	err := g.RecvMsg(&m)
	return m.ProtoReflect().GetUnknown(), err
}

// take processes the reports of a stream until it ends.
func (s *Server) take(g grpc.ServerStream) error {
	reports, ended, returned := make(chan []byte), make(chan error, 1), make(chan struct{})
	defer close(returned)
	s.running.Go(func() {
		for {
			report, err := receive(g)
			if err != nil {
				ended <- err
				return
			}
			select {
			case reports <- report:
			case <-returned:
				return
			}
		}
	})
	var from *proxy
	defer func() { s.forget(from) }()
	pace := rate.NewLimiter(rate.Limit(s.limits.Messages), max(1, int(5*s.limits.Messages)))
	silent := time.NewTimer(s.limits.Silent)
	defer silent.Stop()
	for {
		select {
		case <-s.stopping:
			return errStopping()
		case <-silent.C:
			return fault.New(fault.Deadline, "the proxy sent nothing for %s", s.limits.Silent)
		case err := <-ended:
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		case report := <-reports:
			if !pace.Allow() {
				return fault.New(fault.Exhausted, "the proxy sends more than %g messages per second", s.limits.Messages)
			}
			var err error
			if from == nil {
				if from, err = s.identify(g.Context(), report); err != nil {
					return err
				}
			}
			if err := s.process(from, report); err != nil {
				return err
			}
			silent.Reset(s.limits.Silent)
		}
	}
}

func (s *Server) identify(ctx context.Context, report []byte) (*proxy, error) {
	node, err := envoystats.Node(report)
	if err != nil {
		return nil, undecodable(err)
	}
	who, err := s.cfg.Identify(ctx, node)
	if err != nil {
		return nil, err
	}
	return s.join(who), nil
}

// process adds a report when a decoder is free. It drops one that waits too long, since the later reports of every proxy
// would otherwise accumulate in memory.
func (s *Server) process(from *proxy, report []byte) error {
	late := time.NewTimer(s.limits.Wait)
	defer late.Stop()
	select {
	case decoder := <-s.decoders:
		defer func() { s.decoders <- decoder }()
		stats, err := decoder.Decode(report)
		if err != nil {
			return undecodable(err)
		}
		s.add(from, stats)
		if from.Reported != nil {
			from.Reported(stats, from.period)
		}
	case <-late.C:
		s.skipped.Add(1)
		if from.Skipped != nil {
			from.Skipped()
		}
	case <-s.stopping:
	}
	return nil
}

func undecodable(err error) error {
	return fault.Wrap(fault.Invalid, err, "cannot decode the request: %v", err)
}
