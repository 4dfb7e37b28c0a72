package config

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"supercluster/proxy/internal/router"
	"supercluster/xds/resources"
)

// rejectingServer runs a server in memory that rejects every stream, and returns the tokens that it receives.
func rejectingServer(t *testing.T) (dial func(context.Context, string) (net.Conn, error), tokens chan string) {
	l, tokens := bufconn.Listen(1<<16), make(chan string, 10)
	s := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		tokens <- strings.Join(metadata.ValueFromIncomingContext(stream.Context(), "authorization"), "")
		var first request
		if err := stream.RecvMsg(&first); err != nil {
			return err
		}
		return status.Error(codes.InvalidArgument, "no such gateway")
	}))
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	return func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }, tokens
}

func TestClient_RotatesExplainsAndProtectsTheToken(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	dial, tokens := rejectingServer(t)
	streams := 0
	var log bytes.Buffer
	c, err := New(Source{
		Bootstrap: resources.EnvoyBootstrapOptions{ID: "edge", Gateway: "edge", Servers: []string{"127.0.0.1:1", "remote.invalid:1"}}, Dial: dial,
		Token: func() (string, error) {
			if streams++; streams == 5 {
				cancel()
			}
			return strconv.Itoa(streams), ctx.Err()
		},
	}, Targets{Routes: router.New(nil, nil)}, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	c.Run(ctx)
	if len(tokens) != 2 {
		t.Fatalf("%d of 4 streams had a token, want the 2 on loopback", len(tokens))
	}
	if first, second := <-tokens, <-tokens; first == second || !strings.HasPrefix(first, "Bearer ") {
		t.Errorf("tokens %q and %q", first, second)
	}
	if strings.Count(log.String(), "no such gateway") != 1 || strings.Count(log.String(), "without TLS") != 1 {
		t.Errorf("log:\n%s", &log)
	}
}

func TestLeaderSearch(t *testing.T) {
	s, noLeader := leaderSearch{others: 2}, status.Error(codes.Unavailable, resources.BuiltinNoLeader)
	for _, step := range []struct {
		what               string
		required, admitted bool
		end                error
	}{
		{"the first server", false, true, noLeader},
		{"the second has no leader either", true, false, noLeader},
		{"the third is down", true, false, errSlow},
		{"back at the first", false, true, noLeader},
		{"the second has a leader, and stops later", true, true, errSlow},
		{"an ordinary failover", false, true, errSlow},
	} {
		if _, required := metadata.FromOutgoingContext(s.mark(t.Context())); required != step.required {
			t.Errorf("%s: requires a leader: %t", step.what, required)
		}
		s.streamEnded(step.admitted, step.end)
	}
}
