package resolver

import (
	"context"
	"io"
	"net"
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
		record   = "\x01A\x01b\xc0\x10\x00\x01\x00\x01\x00\x00\x00\x01\x00\x04\x0a\x00\x00\x01"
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
