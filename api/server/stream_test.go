//go:build integration

package server

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// streamHarness is a server that enforces tokens, with the token ci of the default tenant.
type streamHarness struct {
	*harness
	token string
	// ctx sends the token.
	ctx context.Context
}

func newStreamHarness(t *testing.T, services ...rpc.Service) *streamHarness {
	t.Helper()
	h := &streamHarness{harness: &harness{region: newFakeRegion(t)}}
	h.views = &fakeViews{r: h.region}
	tokens := &authn.Tokens{Policy: func() *rbac.Policy { return h.views.View().Policy() }}
	var err error
	h.Server, err = New(Config{
		Region: h.region, Views: h.views, Principal: tokens.Or(authn.Dev()), RegionName: "dc1", Node: "n1",
		Limits: Limits{Limits: core.Limits{SendTimeout: time.Hour}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, svc := range services {
		h.Server.register(svc)
	}
	h.serve(t)
	created, err := pb.NewRBACServiceClient(h.conn).CreateToken(t.Context(), &pb.CreateTokenRequest{Name: "ci"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	h.token, h.ctx = created.GetSecret(), metadata.AppendToOutgoingContext(ctx, authn.Authorization, "Bearer "+created.GetSecret())
	h.bind(t, "admin")
	return h
}

func (h *streamHarness) bind(t *testing.T, role string) {
	t.Helper()
	binding := &pb.Binding{Name: "ci", Roles: []string{role}, Subjects: []*pb.Subject{{Type: &pb.Subject_Token{Token: "ci"}}}}
	_, err := pb.NewResourceServiceClient(h.conn).PutResource(t.Context(), &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Binding{Binding: binding}}})
	if err != nil {
		t.Fatal(err)
	}
}

func (h *streamHarness) revoke(t *testing.T) {
	t.Helper()
	if _, err := pb.NewRBACServiceClient(h.conn).RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: "ci"}); err != nil {
		t.Fatal(err)
	}
}

// A service that knows nothing about revocation, and ignores its context, ends too.
func TestStreams_BlockedHandlersEnd(t *testing.T) {
	began, ended := make(chan struct{}, 2), make(chan error, 2)
	svc := rpc.Service{Desc: &grpc.ServiceDesc{ServiceName: "test.Blocked", HandlerType: (*any)(nil)}, Impl: struct{}{}}
	for name, step := range map[string]func(grpc.ServerStream) error{
		"Recv": func(s grpc.ServerStream) error { return s.RecvMsg(&wrapperspb.BytesValue{}) },
		"Send": func(s grpc.ServerStream) error { return s.SendMsg(wrapperspb.Bytes(make([]byte, 64<<10))) },
	} {
		svc.Methods = append(svc.Methods, rpc.Row(name, access.VerbWatch, access.KindConfig, core.ClassOpen, rpc.Small, 0))
		svc.Desc.Streams = append(svc.Desc.Streams, grpc.StreamDesc{
			StreamName: name, ServerStreams: true, ClientStreams: true,
			Handler: func(_ any, s grpc.ServerStream) (err error) {
				for began <- (struct{}{}); err == nil; {
					err = step(s)
				}
				ended <- err
				return nil
			},
		})
	}
	h := newStreamHarness(t, svc)
	var clients []grpc.ClientStream
	for _, d := range svc.Desc.Streams {
		stream, err := h.conn.NewStream(h.ctx, &d, "/test.Blocked/"+d.StreamName)
		if err != nil {
			t.Fatal(err)
		}
		clients = append(clients, stream)
		<-began
	}
	h.bind(t, "proxy")
	for range clients {
		if err := <-ended; !fault.Is(err, fault.Denied) || h.ctx.Err() != nil {
			t.Fatalf("a handler got %v; the client's context: %v", err, h.ctx.Err())
		}
	}
	for _, stream := range clients {
		var err error
		for err == nil {
			err = stream.RecvMsg(&wrapperspb.BytesValue{})
		}
		if e := wantFault(t, err, fault.Denied, ""); !strings.Contains(e.Message, "missing permission: watch config") {
			t.Error(e)
		}
	}
}

// A watch reads the store, which is ahead of the view that has the policy.
func TestStreams_NoEventAfterTheRevocation(t *testing.T) {
	h := newStreamHarness(t)
	stream, err := h.watch.Watch(h.ctx, &pb.WatchRequest{Kind: pb.Kind_KIND_CONFIG})
	if err != nil {
		t.Fatal(err)
	}
	req, err := http.NewRequestWithContext(h.ctx, http.MethodGet, h.url+"/api/v1/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+h.token)
	resp, err := h.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if _, err := stream.Header(); err != nil {
		t.Fatal(err)
	}
	h.bind(t, "reader")
	h.put(t, "before", "v")
	lines := bufio.NewReader(resp.Body)
	if line, err := lines.ReadString('\n'); !strings.Contains(line, "before") {
		t.Fatalf("over HTTP: %q, %v", line, err)
	}
	if m, err := stream.Recv(); len(m.GetEvents()) != 1 {
		t.Fatalf("over gRPC: %v, %v", m, err)
	}
	h.revoke(t)
	h.put(t, "after", "v")
	_, err = stream.Recv()
	_ = wantFault(t, err, fault.Unauthenticated, "")
	if rest, err := io.ReadAll(lines); err != nil || !strings.HasPrefix(string(rest), `{"error"`) || !strings.Contains(string(rest), "was revoked") {
		t.Errorf("over HTTP: %s, %v", rest, err)
	}
}

// The view lags, and the handler sends without consulting it.
func TestStreams_SendWaitsForThePolicy(t *testing.T) {
	began, send := make(chan struct{}), make(chan struct{})
	desc := grpc.StreamDesc{StreamName: "Once", ServerStreams: true, ClientStreams: true, Handler: func(_ any, s grpc.ServerStream) error {
		close(began)
		<-send
		return s.SendMsg(&wrapperspb.BytesValue{})
	}}
	h := newStreamHarness(t, rpc.Service{
		Desc: &grpc.ServiceDesc{ServiceName: "test.Late", HandlerType: (*any)(nil), Streams: []grpc.StreamDesc{desc}}, Impl: struct{}{},
		Methods: []rpc.Method{rpc.Row("Once", access.VerbWatch, access.KindConfig, core.ClassOpen, rpc.Small, 0)},
	})
	stream, err := h.conn.NewStream(h.ctx, &desc, "/test.Late/Once")
	if err != nil {
		t.Fatal(err)
	}
	<-began
	token, _ := h.views.View().Policy().Token(rbac.Accessor(h.token))
	txn := rbac.NewTxn()
	rbac.RemoveToken(txn, token)
	h.views.hold()
	h.region.Do(record.Op{Type: record.OpTxn, Txn: txn})
	close(send)
	_ = wantFault(t, stream.RecvMsg(&wrapperspb.BytesValue{}), fault.Unauthenticated, "")
}

// The handler of an HTTP watch ends although its client does not read.
func TestStreams_HTTPClientThatDoesNotRead(t *testing.T) {
	h := newStreamHarness(t)
	req, err := http.NewRequestWithContext(h.ctx, http.MethodGet, "http://localhost/api/v1/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+h.token)
	server, client := net.Pipe() // has no buffer, so every write blocks
	defer func() { _ = client.Close() }()
	w, done := &pipeWriter{Conn: server, opened: make(chan struct{}), writing: make(chan struct{}, 2)}, make(chan struct{})
	go func() { defer close(done); h.HTTP().ServeHTTP(w, req) }()
	<-w.opened
	h.put(t, "a", "v")
	<-w.writing
	h.revoke(t)
	select {
	case <-done:
	case <-h.ctx.Done():
		t.Fatal("the handler still waits for the client")
	}
}

// pipeWriter is an http.ResponseWriter that reports its one flush and its writes.
type pipeWriter struct {
	net.Conn
	opened, writing chan struct{}
}

func (w *pipeWriter) Header() http.Header { return http.Header{} }
func (w *pipeWriter) WriteHeader(int)     {}
func (w *pipeWriter) Flush()              { close(w.opened) }
func (w *pipeWriter) Write(p []byte) (int, error) {
	w.writing <- struct{}{}
	return w.Conn.Write(p)
}
