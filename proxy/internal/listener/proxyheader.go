package listener

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"syscall"

	"github.com/pires/go-proxyproto"

	"supercluster/proxy/internal/message"
)

const (
	maxV1Header = 107
	v2Preamble  = 16 // ends with the length of the rest
)

var errProxyHeader = errors.New("invalid PROXY header")

// readProxyHeader takes the addresses from a PROXY header. It consumes nothing after the header, so c
// needs no wrapper afterwards.
func readProxyHeader(c net.Conn, info *message.Conn) error {
	b, err := readMore(c, make([]byte, 0, maxV1Header), len(proxyproto.SIGV1))
	switch {
	case err != nil:
	case bytes.Equal(b, proxyproto.SIGV1):
		b, err = readLine(c, b)
	case bytes.HasPrefix(proxyproto.SIGV2, b):
		if b, err = readMore(c, b, v2Preamble-len(b)); err == nil {
			b, err = readMore(c, b, int(binary.BigEndian.Uint16(b[v2Preamble-2:])))
		}
	}
	if err != nil {
		return err
	}
	h, err := proxyproto.Read(bufio.NewReaderSize(bytes.NewReader(b), len(b)))
	if err != nil {
		return err
	}
	if !h.Command.IsLocal() {
		info.Remote, info.Local = addressOf(h.SourceAddr), addressOf(h.DestinationAddr)
	}
	if !info.Remote.IsValid() {
		return errProxyHeader
	}
	return nil
}

func readMore(c net.Conn, b []byte, n int) ([]byte, error) {
	b = append(b, make([]byte, n)...)
	_, err := io.ReadFull(c, b[len(b)-n:])
	return b, err
}

// readLine completes a header of version 1. It peeks to learn how much it can read at once.
func readLine(c net.Conn, b []byte) (_ []byte, err error) {
	for err == nil && b[len(b)-1] != '\n' {
		if len(b) == maxV1Header {
			return nil, errProxyHeader
		}
		ahead, n := b[len(b):maxV1Header], 0
		_ = control(c.(syscall.Conn), func(fd int) (err error) {
			n, _, err = syscall.Recvfrom(fd, ahead, syscall.MSG_PEEK)
			return err
		})
		if end := bytes.IndexByte(ahead[:max(n, 0)], '\n'); end >= 0 {
			n = end + 1
		}
		b, err = readMore(c, b, max(n, 1))
	}
	return b, err
}
