package listener

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"

	"github.com/pires/go-proxyproto"

	"supercluster/proxy/internal/message"
)

// socketWith returns a socket whose peer has sent data and closed. readLine needs a real one to peek.
func socketWith(data []byte) net.Conn {
	pair := must(syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0))
	near, far := os.NewFile(uintptr(pair[0]), "near"), os.NewFile(uintptr(pair[1]), "far")
	defer func() { _, _ = near.Close(), far.Close() }()
	must(far.Write(data))
	return must(net.FileConn(near))
}

// readProxyHeader agrees with a parser that sees the whole stream, and leaves exactly the payload in the socket.
func FuzzProxyHeader(f *testing.F) {
	v2 := string(proxyproto.SIGV2)
	for _, header := range []string{
		"PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n",
		"PROXY TCP6 2001:db8::1 ::ffff:192.0.2.2 1 65535\r\n",
		"PROXY UNKNOWN\r\n",
		v2 + "\x20\x00\x00\x00",
		v2 + "\x21\x11\x00\x10\xc0\x00\x02\x01\xc0\x00\x02\x02\x00\x01\x00\x02\x04\x00\x01\x00",
		v2 + "\x21\x31\x00\xd8" + string(make([]byte, 216)),
		"",
	} {
		f.Add([]byte(header + "GET / HTTP/1.1\r\n\r\n"))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		data = data[:min(len(data), 4<<10)] // fits the buffer of a socket
		c := socketWith(data)
		defer func() { _ = c.Close() }()
		remote, local := netip.MustParseAddrPort("198.51.100.1:1"), netip.MustParseAddrPort("198.51.100.2:2")
		info := &message.Conn{Remote: remote, Local: local}
		err := readProxyHeader(c, info)

		stream := bufio.NewReader(bytes.NewReader(data))
		h, invalid := proxyproto.Read(stream)
		if invalid == nil && h.Command.IsProxy() {
			remote, local = addressOf(h.SourceAddr), addressOf(h.DestinationAddr)
		}
		if valid := invalid == nil && remote.IsValid() && local.IsValid(); valid != (err == nil) {
			t.Fatalf("got %v for %+v, %v", err, h, invalid)
		}
		if err != nil {
			return
		}
		if info.Remote != remote || info.Local != local {
			t.Errorf("got %v to %v, want %v to %v", info.Remote, info.Local, remote, local)
		}
		if got, want := must(io.ReadAll(c)), must(io.ReadAll(stream)); !bytes.Equal(got, want) {
			t.Errorf("the payload is %q, want %q", got, want)
		}
	})
}
