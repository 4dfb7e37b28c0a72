package parking

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"supercluster/internal/base/rawio"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/testca"
)

const patience = 20 * time.Second

func pair(t *testing.T) (client, server net.Conn) {
	l := must.Value(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	client = must.Value(net.Dial("tcp", l.Addr().String()))
	server = New(rawio.Direct(must.Value(l.Accept())), func(resume func()) { resume() })
	_ = client.SetDeadline(time.Now().Add(patience))
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return client, server
}

// park returns a function that waits for the resumption. A second resumption panics.
func park(t *testing.T, c net.Conn, deadline time.Time) (await func()) {
	t.Helper()
	resumed := make(chan struct{})
	if !Park(c, deadline, func() { close(resumed) }) {
		t.Fatal("the connection was not parked")
	}
	return func() {
		t.Helper()
		select {
		case <-resumed:
		case <-time.After(patience):
			t.Fatal("the connection was not resumed")
		}
	}
}

func expectCount(t *testing.T, want int) {
	t.Helper()
	if got := Count(); got != want {
		t.Fatalf("%d connections are parked, want %d", got, want)
	}
}

func TestPark_Resumes(t *testing.T) {
	for name, cause := range map[string]func(client, server net.Conn){
		"input":        func(client, _ net.Conn) { must.Value(client.Write([]byte("a"))) },
		"end of input": func(client, _ net.Conn) { _ = client.(*net.TCPConn).CloseWrite() },
		"reset":        func(client, _ net.Conn) { _, _ = client.(*net.TCPConn).SetLinger(0), client.Close() },
		"close":        func(_, server net.Conn) { _ = server.Close() },
		"wake":         func(_, server net.Conn) { Wake(tls.Server(server, nil)) },
		"deadline":     func(_, server net.Conn) { Reschedule(server, time.Now()) },
	} {
		t.Run(name, func(t *testing.T) {
			client, server := pair(t)
			park(t, server, time.Now().Add(time.Millisecond))()
			await := park(t, server, time.Now().Add(time.Hour))
			must.Value(server.Write([]byte("a")))
			must.Value(client.Read(make([]byte, 1)))
			expectCount(t, 1)
			cause(client, server)
			await()
			expectCount(t, 0)
		})
	}
}

func TestPark_MissesNothingThatCameBefore(t *testing.T) {
	client, server := pair(t)
	Wake(server)
	park(t, server, time.Time{})()
	must.Value(client.Write([]byte("a")))
	for range 3 {
		park(t, server, time.Time{})()
	}
	_ = server.Close()
	park(t, server, time.Time{})()
	pipe, _ := net.Pipe()
	if pipe = New(pipe, nil); Possible(pipe) || Park(pipe, time.Time{}, nil) || Park(server, time.Time{}, nil) {
		t.Error("a pipe or a closed connection was parked")
	}
	expectCount(t, 0)
}

// The connections reuse each other's descriptors, and the poller starts and stops many times.
func TestPark_ResumesOnceAmongRaces(t *testing.T) {
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for n := range 100 {
				client, server := pair(t)
				await := park(t, server, time.Now().Add(time.Duration(n%2)*time.Hour))
				if n%3 == 0 {
					all.Go(func() { _ = server.Close() })
				}
				_, _ = client.Write([]byte("a"))
				await()
				_, _ = client.Close(), server.Close()
			}
		})
	}
	all.Wait()
	expectCount(t, 0)
}

func TestPark_ResumesMoreThanABatch(t *testing.T) {
	var clients []net.Conn
	var waits []func()
	for range batch + 10 {
		client, server := pair(t)
		clients, waits = append(clients, client), append(waits, park(t, server, time.Time{}))
	}
	for _, c := range clients {
		_ = c.Close()
	}
	for _, await := range waits {
		await()
	}
}

func TestPark_KeepsEachDeadline(t *testing.T) {
	var waits []func()
	for n := range 40 {
		_, server := pair(t)
		soon, late := time.Now().Add(time.Duration(100+n*7%40)*time.Millisecond), time.Now().Add(time.Hour)
		switch n % 4 {
		case 0:
			park(t, server, late)
		case 1:
			waits = append(waits, park(t, server, soon))
		case 2:
			waits = append(waits, park(t, server, late))
			Reschedule(server, soon)
		case 3:
			waits = append(waits, park(t, server, soon.Add(-50*time.Millisecond)))
			Wake(server)
		}
	}
	for _, await := range waits {
		await()
	}
	expectCount(t, 10)
}

// held keeps what is written in a buffer, if it has one.
type held struct {
	net.Conn
	buffer *bytes.Buffer
}

func (h *held) Write(p []byte) (int, error) {
	if h.buffer != nil {
		return h.buffer.Write(p)
	}
	return h.Conn.Write(p)
}

func TestPark_DropsOnlyEmptyBuffersOfTLS(t *testing.T) {
	if rawInput == nil || handshake == nil || plaintext == nil {
		t.Fatal("the buffers of crypto/tls have changed")
	}
	near, far := pair(t)
	wire := &held{Conn: near}
	client := tls.Client(wire, &tls.Config{InsecureSkipVerify: true})
	server := tls.Server(far, &tls.Config{Certificates: []tls.Certificate{testca.New().Issue()}})
	go func() { _ = client.Handshake() }()
	if err := errors.Join(server.Handshake(), client.Handshake()); err != nil {
		t.Fatal(err)
	}
	timeOut := func() {
		_ = server.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
		if _, err := server.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("got %v, want a timeout", err)
		}
	}
	wire.buffer = new(bytes.Buffer)
	must.Value(client.Write([]byte("hello")))

	timeOut()
	await := park(t, server, time.Time{})
	if n := rawInput(server).Cap() + handshake(server).Cap() + int(plaintext(server).Size()); n > 0 {
		t.Errorf("the buffers keep %d bytes", n)
	}
	must.Value(near.Write(wire.buffer.Next(10)))
	await()
	for rawInput(server).Len() < 10 {
		timeOut()
	}
	await = park(t, server, time.Time{})
	must.Value(near.Write(wire.buffer.Bytes()))
	await()
	_ = server.SetReadDeadline(time.Now().Add(patience))
	if got := must.Value(io.ReadAll(io.LimitReader(server, 5))); string(got) != "hello" {
		t.Errorf("received %q", got)
	}
}
