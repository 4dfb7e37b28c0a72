package client_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/fakeserver"
)

// scripted returns a client whose calls about leases and locks go to respond, with the method name.
func scripted(t *testing.T, respond func(ctx context.Context, method string) (proto.Message, error)) *fixture {
	t.Helper()
	f := &fixture{Region: fakeserver.New()}
	f.server = f.Serve(t, grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		response, err := respond(stream.Context(), method[strings.LastIndex(method, "/")+1:])
		if err != nil {
			return err
		}
		return stream.SendMsg(response)
	}))
	return f.another(t)
}

// A slow response must not extend the lease: the server's clock started when the request arrived.
func TestLeaseIsLostBeforeItCanExpire(t *testing.T) {
	t.Parallel()
	var renewed atomic.Pointer[time.Time]
	var silent atomic.Bool
	f := scripted(t, func(ctx context.Context, method string) (proto.Message, error) {
		now := time.Now()
		if method == "KeepAliveLeases" && silent.Load() {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		renewed.Store(&now)
		if method == "KeepAliveLeases" {
			time.Sleep(150 * time.Millisecond)
			silent.Store(ctx.Err() == nil)
		}
		return &emptypb.Empty{}, nil
	})
	lease := must(f.client.Grant(t.Context(), time.Second))(t)
	for alive := true; alive; time.Sleep(time.Millisecond) {
		now := time.Now()
		alive = lease.Err() == nil
		expiry := lease.Expiry()
		if limit := renewed.Load().Add(time.Second); expiry.After(limit) || alive && !now.Before(limit.Add(-100*time.Millisecond)) {
			t.Fatalf("at %v, the lease counts until %v, but the server can expire it at %v", now, expiry, limit)
		}
	}
	<-lease.Done()
	wantKind(t, lease.Err(), client.ErrLost)
	f.awaitReport(t, client.ErrLost)
}

// The server has queued the lease, but the client never learns that.
func TestCanceledAcquireRevokesItsLease(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var revoked atomic.Bool
	f := scripted(t, func(call context.Context, method string) (proto.Message, error) {
		switch method {
		case "AcquireLock":
			cancel()
			<-call.Done()
			return &pb.AcquireLockResponse{Acquired: true, Token: 7}, nil
		case "RevokeLease":
			revoked.Store(true)
		}
		return &emptypb.Empty{}, nil
	})
	_, err := f.client.Acquire(ctx, "a")
	if !errors.Is(err, context.Canceled) || !revoked.Load() {
		t.Errorf("Acquire returned %v; revoked: %t", err, revoked.Load())
	}
}

func TestLockOptionsAreNotIgnored(t *testing.T) {
	t.Parallel()
	c, ctx := setup(t).client, t.Context()
	for _, err := range []error{
		errorOf(c.Acquire(ctx, "a", client.Permits(0))),
		errorOf(c.TryAcquire(ctx, "a", client.LockTTL(time.Millisecond))),
		errorOf(c.Campaign(ctx, "a", nil, client.Permits(2))),
		errorOf(c.PutJSON(ctx, "a", 1, client.WithLease(1))),
		errorOf(c.DeleteKey(ctx, "a", client.WithLease(1))),
		errorOf(c.PutKey(ctx, "a", nil, client.Merge())),
		errorOf(c.PutSecret(ctx, "a", map[string]string{"a": "b"}, client.Fence("a", 1))),
	} {
		wantKind(t, err, client.ErrInvalid)
	}
	equal(t, c.Close(), nil)
	wantKind(t, errorOf(c.Acquire(ctx, "a")), client.ErrClosed)
}

func TestRequestThatCannotBeEncodedIsNotRetried(t *testing.T) {
	t.Parallel()
	c := scripted(t, func(_ context.Context, method string) (proto.Message, error) {
		if method == "GrantLease" {
			t.Error("a lease was granted for an invalid name")
		}
		return &emptypb.Empty{}, nil
	}).client
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	all := []error{errorOf(c.TryAcquire(ctx, "\xff")), errorOf(c.Acquire(ctx, "\xff")), errorOf(c.Leader(ctx, "\xff"))}
	for _, err := range c.Observe(ctx, "\xff") {
		all = append(all, err)
	}
	for _, err := range all {
		if !errors.Is(err, client.ErrInvalid) || client.Temporary(err) || !strings.Contains(err.Error(), "valid UTF-8") {
			t.Errorf("got %v", err)
		}
	}
}
