package connections

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"
)

func TestDirectWrites_ReportWhatAFullSocketTook(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	socket, err1 := net.Dial("tcp", listener.Addr().String())
	reader, err2 := listener.Accept()
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	c, data := writeDirectly(socket), make([]byte, 16<<20)
	if err := socket.(*net.TCPConn).SetWriteBuffer(16 << 10); err != nil {
		t.Fatal(err)
	}
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	sent, n := 0, 0
	for err = c.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)); err == nil; sent += n {
		n, err = c.Write(data[sent : sent+4001])
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) || c.Close() != nil {
		t.Fatalf("a write to a full socket: %v", err)
	}
	if got, err := io.ReadAll(reader); err != nil || !bytes.Equal(got, data[:sent]) {
		t.Errorf("%d bytes arrived that differ from the %d written: %v", len(got), sent, err)
	}
	if _, err := c.Write(data[:1]); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a write after Close: %v", err)
	}
}
