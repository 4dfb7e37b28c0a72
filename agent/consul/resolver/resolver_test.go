package resolver

import (
	"context"
	"io"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/testdns"
)

// Each case is sent over a connection that the client then closes for writing.
func TestServeTCP(t *testing.T) {
	const (
		query    = "\x00\x07\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00"
		response = "\x00\x07\x85\x80\x00\x01\x00\x01\x00\x00\x00\x00"
		formErr  = "\x00\x07\x81\x01\x00\x00\x00\x00\x00\x00\x00\x00"
		question = "\x03A.b\x04test\x00\x00\x01\x00\x01"
		record   = addressOfQuestion
	)
	recursor := testdns.Serve(t, "A", func() []string { return []string{"10.0.0.1"} })
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	defer serving.Wait()
	defer stop()
	serving.Go(func() { New(Config{Recursors: []string{recursor}, Count: func(string) {}}).ServeTCP(ctx, listener) })
	for name, tt := range map[string]struct{ sent, want string }{
		"a dot in a label":      {query + question, response + question + record},
		"bytes after the query": {query + question + "MS", response + question + record},
		"a cut question":        {query + question[:6], formErr},
		"a pointer":             {query + "\xc0\x04\x00\x01\x00\x01", formErr},
		"a response":            {response + question + record, ""},
	} {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
		_, _ = conn.Write(append([]byte{0, byte(len(tt.sent))}, tt.sent...)) // reading fails if this does
		_ = conn.(*net.TCPConn).CloseWrite()
		got, err := io.ReadAll(conn)
		_ = conn.Close()
		if err != nil || string(got[min(2, len(got)):]) != tt.want {
			t.Errorf("%s: got %q (error %v), want %q", name, got, err, tt.want)
		}
	}
}

// Clients discard a response that comes from another address than the one they have queried.
func TestServeUDP_SourceAddress(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIP: only Linux has the address 127.0.0.2")
	}
	for _, network := range []string{"udp4", "udp"} { // the second has both families
		socket, err := net.ListenUDP(network, nil)
		if err != nil {
			t.Fatal(err)
		}
		var serving sync.WaitGroup
		t.Cleanup(serving.Wait)
		serving.Go(func() { New(Config{}).ServeUDP(t.Context(), socket) })
		client, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		_ = client.SetDeadline(time.Now().Add(30 * time.Second))
		queried := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), socket.LocalAddr().(*net.UDPAddr).AddrPort().Port())
		// The first query can arrive before ServeUDP has configured the socket. A header alone gets FORMERR.
		var from netip.AddrPort
		for range 2 {
			_, _ = client.WriteToUDPAddrPort(make([]byte, 12), queried) // reading fails if this does
			if _, from, err = client.ReadFromUDPAddrPort(make([]byte, maxUDP)); err != nil {
				t.Fatal(err)
			}
		}
		if from != queried {
			t.Errorf("%s: the response came from %v, want %v", network, from, queried)
		}
	}
}
