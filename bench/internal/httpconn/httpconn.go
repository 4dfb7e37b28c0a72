// Package httpconn sends HTTP/1.1 requests over one connection at a low CPU cost.
package httpconn

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"slices"
	"strconv"
	"time"
)

// Conn is a minimal HTTP/1.1 client. It shares the processors with the servers, so it must cost
// much less than they do.
type Conn struct {
	conn      net.Conn
	in        *bufio.Reader
	out, body []byte
	// Index is the X-Consul-Index of the last response.
	Index uint64
}

// connectionLife bounds all requests on one connection, so that a stalled server fails the benchmark.
const connectionLife = 5 * time.Minute

// Dial connects to a TCP address.
func Dial(address string) (*Conn, error) {
	conn, err := net.DialTimeout("tcp", address, 10*time.Second)
	if err != nil {
		return nil, err
	}
	return &Conn{conn: conn, in: bufio.NewReaderSize(conn, 32<<10)}, conn.SetDeadline(time.Now().Add(connectionLife))
}

// Close closes the connection.
func (c *Conn) Close() { _ = c.conn.Close() }

// Do sends a request and returns the body of its response, which is valid until the next request.
func (c *Conn) Do(method, path, body string) ([]byte, error) {
	if err := c.Send(method, path, body); err != nil {
		return nil, err
	}
	return c.Receive()
}

// Send writes a request without waiting for its response.
func (c *Conn) Send(method, path, body string) error {
	c.out = append(append(append(append(c.out[:0], method...), ' '), path...), " HTTP/1.1\r\nHost: localhost\r\n"...)
	if body != "" {
		c.out = fmt.Appendf(c.out, "Content-Type: application/json\r\nContent-Length: %d\r\n", len(body))
	}
	c.out = append(append(c.out, "\r\n"...), body...)
	_, err := c.conn.Write(c.out)
	return err
}

// Receive reads a response. Every status other than 200 is an error.
func (c *Conn) Receive() ([]byte, error) {
	line, err := c.in.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	failure := ""
	if !bytes.HasPrefix(line, []byte("HTTP/1.1 200")) {
		failure = string(bytes.TrimSpace(line))
	}
	length, err := c.readHeader()
	if err == nil {
		err = c.readBody(length)
	}
	if err == nil && failure != "" {
		err = fmt.Errorf("%s: %s", failure, c.body)
	}
	return c.body, err
}

// readHeader returns the length of the body, or -1 if it is chunked.
func (c *Conn) readHeader() (length int, err error) {
	length = -1
	for err == nil {
		var line []byte
		if line, err = c.in.ReadSlice('\n'); len(line) <= len("\r\n") {
			break
		}
		if value, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			length, err = strconv.Atoi(string(bytes.TrimSpace(value)))
		} else if value, ok := bytes.CutPrefix(line, []byte("X-Consul-Index: ")); ok {
			c.Index, err = strconv.ParseUint(string(bytes.TrimSpace(value)), 10, 64)
		}
	}
	return length, err
}

func (c *Conn) readBody(length int) error {
	if length >= 0 {
		c.body = slices.Grow(c.body[:0], length)[:length]
		_, err := io.ReadFull(c.in, c.body)
		return err
	}
	body := bytes.NewBuffer(c.body[:0])
	_, err := body.ReadFrom(httputil.NewChunkedReader(c.in))
	if c.body = body.Bytes(); err == nil {
		_, err = c.in.Discard(len("\r\n"))
	}
	return err
}
