package batch

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

const (
	// lifetime is how long a stream accepts writes. It lets connections drain and idle streams close,
	// and it is the pause before a server that has rejected a stream is asked again.
	lifetime = 5 * time.Second
	// maxStreams limits the streams that accept writes. Each token has its own, and another for OmitConfig.
	maxStreams = 32
)

// errSeparately means that a write has not been started, and must be sent as a single call.
var errSeparately = errors.New("the write is not part of a batch")

// Sender makes the unary calls of one connection.
type Sender struct {
	conn grpc.ClientConnInterface
	// writing counts the calls in flight whose method can be part of a batch.
	writing atomic.Int64
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	streams map[headers]*stream
}

// NewSender returns a Sender. The caller must call Close.
func NewSender(conn grpc.ClientConnInterface) *Sender {
	s := &Sender{conn: conn, streams: map[headers]*stream{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close ends all streams and waits for their goroutines. It does not close the connection.
func (s *Sender) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
}

// Writing reports whether a write is in flight.
func (s *Sender) Writing() bool { return s.writing.Load() > 0 }

// Invoke is like the method of a gRPC connection, but batches a write while others are in flight.
func (s *Sender) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	if Allows(method) {
		defer s.writing.Add(-1)
		if s.writing.Add(1) > 1 {
			if err := s.batch(ctx, method, request, reply, opts); !errors.Is(err, errSeparately) {
				return err
			}
		}
	}
	return s.conn.Invoke(ctx, method, request, reply, opts...)
}

// readOptions returns false if a call has an option that needs a single call.
func readOptions(opts []grpc.CallOption) (omitConfig, ok bool) {
	for _, opt := range opts {
		switch opt.(type) {
		case grpc.StaticMethodCallOption: // generated clients add it
		case OmitConfig:
			omitConfig = true
		default:
			return false, false
		}
	}
	return omitConfig, true
}

func (s *Sender) batch(ctx context.Context, method string, request, reply any, opts []grpc.CallOption) error {
	omitConfig, ok := readOptions(opts)
	in, isRequest := request.(proto.Message)
	out, isReply := reply.(proto.Message)
	if !ok || !isRequest || !isReply || ctx.Err() != nil || proto.Size(in) > MaxWriteBytes {
		return errSeparately
	}
	st := s.streamFor(ctx, omitConfig)
	if st == nil || !st.open.Load() {
		return errSeparately
	}
	// The request is encoded here, because the caller may change it as soon as its context ends.
	encoded, err := proto.Marshal(in)
	if err != nil {
		return errSeparately // gRPC reports the error
	}
	return st.call(ctx, method, encoded, out)
}

// headers is the metadata that the writes of a stream have in common.
type headers struct {
	authorization, forward string
	omitConfig             bool
}

// headersOf returns false if a call has other metadata, such as a trace context.
func headersOf(md metadata.MD) (h headers, ok bool) {
	for key, values := range md {
		switch {
		case len(values) != 1:
			return h, false
		case key == "authorization":
			h.authorization = values[0]
		case key == "x-forward":
			h.forward = values[0]
		default:
			return h, false
		}
	}
	return h, true
}

// streamFor returns the stream for the metadata of a call, or nil. A new stream opens in the background.
func (s *Sender) streamFor(ctx context.Context, omitConfig bool) *stream {
	md, _ := metadata.FromOutgoingContext(ctx)
	key, ok := headersOf(md)
	if !ok {
		return nil
	}
	key.omitConfig = omitConfig
	s.mu.Lock()
	defer s.mu.Unlock()
	if st := s.streams[key]; st != nil || len(s.streams) >= maxStreams || s.ctx.Err() != nil {
		return st
	}
	st := newStream()
	s.streams[key] = st
	s.running.Go(func() { s.keep(st, key, md) })
	return st
}

// keep runs a stream for its lifetime, and then until its writes have finished.
func (s *Sender) keep(st *stream, key headers, md metadata.MD) {
	ctx, cancel := context.WithCancel(metadata.NewOutgoingContext(s.ctx, md))
	defer cancel()
	if key.omitConfig {
		ctx = metadata.AppendToOutgoingContext(ctx, OmitHeader, OmitValue)
	}
	s.running.Go(func() { st.run(ctx, s.conn) })
	select {
	case <-time.After(lifetime):
	case <-ctx.Done():
	}
	s.mu.Lock()
	delete(s.streams, key)
	s.mu.Unlock()
	st.drain()
	select {
	case <-st.ended:
	case <-time.After(lifetime): // the server hangs
	}
}
