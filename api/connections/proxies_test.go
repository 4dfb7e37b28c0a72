package connections

import (
	"context"
	"log/slog"
	"net"
	"testing"

	"google.golang.org/grpc/peer"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testio"
)

func TestTable_ProxiesLeaveRoomForOthers(t *testing.T) {
	raw := testio.Listen(t)
	defer raw.Close()
	table := NewTable(16, slog.New(slog.DiscardHandler))
	l := table.Listener(raw)
	connect := func() context.Context {
		client, err := net.Dial("tcp", raw.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close(); c.Close() })
		return peer.NewContext(t.Context(), &peer.Peer{Addr: c.RemoteAddr()})
	}
	first, err := table.BeginProxyCall(connect(), true)
	if err != nil {
		t.Fatal(err)
	}
	var last Call
	for range 13 {
		if last, err = table.BeginProxyCall(connect(), true); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := table.BeginProxyCall(connect(), true); !fault.Is(err, fault.Busy) {
		t.Errorf("beyond the connections of proxies: %v", err)
	}
	last.End()
	if _, err := table.BeginProxyCall(connect(), true); err != nil || !last.conn.closed.Load() {
		t.Errorf("an idle connection was not replaced: %v", err)
	}

	// A connection for global limits is in use between its calls.
	first.End()
	limit, err := table.BeginProxyCall(connect(), false)
	if err != nil {
		t.Fatal(err)
	}
	limit.End()
	if _, err := table.BeginProxyCall(connect(), true); !fault.Is(err, fault.Busy) || limit.conn.closed.Load() {
		t.Errorf("a new stream took the connection of a connected proxy: %v", err)
	}
}
