package limits

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"supercluster/internal/base/fault"
	"supercluster/limits/rule"
)

// maxStreams bounds the connections that one node counts for a tenant; see capacity.Shares. Each takes two goroutines.
const maxStreams = 50_000

// connectionServer counts connections. Envoy keeps an ext_proc stream for as long as a request lasts, so the count is right however it
// ends, also when the proxy dies.
type connectionServer struct {
	extprocv3.UnimplementedExternalProcessorServer
	s *Service
}

// Process admits or refuses one request, and counts it until the stream ends.
func (c connectionServer) Process(stream extprocv3.ExternalProcessor_ProcessServer) error {
	s, ctx := c.s, stream.Context()
	all, err := s.connectionsOf(ctx)
	if err != nil {
		return err
	}
	tenant := all[len(all)-1].rule.Tenant // of the most specific policy
	counting, fail := ctx, func(err error) error { return err }
	if wait, deny := denyAfter(ctx); deny {
		var cancel context.CancelFunc
		counting, cancel = context.WithTimeout(ctx, wait)
		defer cancel()
		fail = func(err error) error { return s.denyUncounted(stream, err) }
	}
	if s.streams.Full(tenant) {
		return fail(fault.New(fault.Busy, "this server has reached its limit of tracked connections for tenant %q", tenant))
	}
	s.streams.Add(tenant, 1)
	defer s.streams.Add(tenant, -1)
	ok, err := s.connect(counting, all)
	if err != nil {
		return fail(err)
	}
	if !ok {
		return stream.Send(tooManyConnections(ctx))
	}
	defer s.disconnect(all...)
	if err := stream.Send(&extprocv3.ProcessingResponse{Response: &extprocv3.ProcessingResponse_RequestHeaders{RequestHeaders: &extprocv3.HeadersResponse{}}}); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() { // Recv returns when the handler has
		defer close(ended)
		if _, err := stream.Recv(); err == nil { // the headers of the request
			_, _ = stream.Recv() // the trailers of the response, or the end
		}
	}()
	select {
	case <-ended:
	case <-s.stopping:
	}
	return nil // Envoy goes on with the request, if there is more of it
}

// denyAfter returns the time for counting a connection that must fail otherwise. It ends before Envoy gives up and allows the request.
func denyAfter(ctx context.Context) (time.Duration, bool) {
	timeout, err := time.ParseDuration(strings.Join(metadata.ValueFromIncomingContext(ctx, rule.DenyMetadata), ""))
	return timeout * 4 / 5, err == nil
}

// denyUncounted responds with status 503. A server without a majority returns the error instead, so that Envoy tries another one.
func (s *Service) denyUncounted(stream extprocv3.ExternalProcessor_ProcessServer, cause error) error {
	if _, err := s.members(); err != nil {
		return cause
	}
	return stream.Send(&extprocv3.ProcessingResponse{Response: &extprocv3.ProcessingResponse_ImmediateResponse{
		ImmediateResponse: &extprocv3.ImmediateResponse{
			Status: &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable}, Details: "connection_limit_error",
		},
	}})
}

// connectionsOf reads the limits of a stream from its metadata.
func (s *Service) connectionsOf(ctx context.Context) ([]charge, error) {
	var all []charge
	for n := range maxCharges {
		values := metadata.ValueFromIncomingContext(ctx, rule.Metadata+strconv.Itoa(n))
		if len(values) == 0 && n > 0 {
			break
		}
		text, of, _ := strings.Cut(strings.Join(values, ""), rule.KeySeparator)
		x, err := s.chargeOf(ctx, text, false, []byte(of))
		if err != nil {
			return nil, err
		}
		all = append(all, x)
	}
	return all, nil
}

func tooManyConnections(ctx context.Context) *extprocv3.ProcessingResponse {
	status := typev3.StatusCode_TooManyRequests
	if slices.Contains(metadata.ValueFromIncomingContext(ctx, rule.StatusMetadata), "503") {
		status = typev3.StatusCode_ServiceUnavailable
	}
	return &extprocv3.ProcessingResponse{Response: &extprocv3.ProcessingResponse_ImmediateResponse{ImmediateResponse: &extprocv3.ImmediateResponse{
		Status: &typev3.HttpStatus{Code: status}, GrpcStatus: &extprocv3.GrpcStatus{Status: uint32(codes.ResourceExhausted)},
		Headers: &extprocv3.HeaderMutation{SetHeaders: []*corev3.HeaderValueOption{{Header: &corev3.HeaderValue{Key: "retry-after", RawValue: []byte("1")}}}},
		Body:    []byte("too many connections\n"), Details: "connection_limit",
	}}}
}
