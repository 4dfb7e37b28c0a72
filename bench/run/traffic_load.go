package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	trafficHost    = "bench.example"
	largePath      = "/large"
	largeBody      = 64 << 10
	trafficClients = 16
)

// plainBackends are HTTP/1.1 servers that do next to nothing for a request.
func plainBackends(n int) (addresses []string, stop func(), err error) {
	var listeners []net.Listener
	stop = func() {
		for _, l := range listeners {
			_ = l.Close()
		}
	}
	answer := func(body string) []byte {
		return fmt.Appendf(nil, "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	}
	small, large := answer("ok"), answer(strings.Repeat("x", largeBody))
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			stop()
			return nil, nil, err
		}
		listeners, addresses = append(listeners, l), append(addresses, l.Addr().String())
		go acceptAll(l, func(conn net.Conn) { answerAll(conn, small, large) })
	}
	return addresses, stop, nil
}

// acceptAll serves each connection in its own goroutine until the listener is closed.
func acceptAll(l net.Listener, serve func(net.Conn)) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go serve(conn)
	}
}

func answerAll(conn net.Conn, small, large []byte) {
	defer conn.Close()
	r := bufio.NewReader(conn)
	for {
		first, err := r.ReadSlice('\n')
		if err != nil {
			return
		}
		answer := small
		if strings.HasPrefix(string(first), "GET "+largePath) {
			answer = large
		}
		length := 0
		for len(first) > 2 {
			if first, err = r.ReadSlice('\n'); err != nil {
				return
			}
			if value, ok := bytes.CutPrefix(first, []byte("content-length: ")); ok {
				length, _ = strconv.Atoi(string(bytes.TrimSpace(value)))
			}
		}
		if _, err := r.Discard(length); err != nil {
			return
		}
		if _, err := conn.Write(answer); err != nil {
			return
		}
	}
}

// proxyLoad is closed-loop load: each client sends its next request when it has the answer.
type proxyLoad struct {
	path       string
	tls, http2 bool
	fresh      bool // a connection for each request
	roots      *x509.CertPool
	// For HTTP/1.1: another host than trafficHost, a further header, and a form to post.
	host, header, body string
	// from, if set, opens the connections of plaintext HTTP/1.1.
	from func(ctx context.Context, network, address string) (net.Conn, error)
}

// run gives how long each request took, sorted, and how long all of it did.
func (l proxyLoad) run(ctx context.Context, address string, length time.Duration) ([]time.Duration, time.Duration, error) {
	began := time.Now()
	end := began.Add(length)
	took := make([][]time.Duration, trafficClients)
	errs := make([]error, trafficClients)
	var clients sync.WaitGroup
	for n := range trafficClients {
		clients.Go(func() { took[n], errs[n] = l.client(ctx, address, end) })
	}
	clients.Wait()
	elapsed := time.Since(began)
	all := slices.Concat(took...)
	slices.Sort(all)
	return all, elapsed, errors.Join(errs...)
}

func (l proxyLoad) client(ctx context.Context, address string, end time.Time) (took []time.Duration, err error) {
	ask, stop := l.asker(ctx, address)
	defer stop()
	for time.Now().Before(end) && ctx.Err() == nil {
		began := time.Now()
		if err := ask(); err != nil {
			return took, err
		}
		took = append(took, time.Since(began))
	}
	return took, nil
}

func (l proxyLoad) once(ctx context.Context, address string) error {
	ask, stop := l.asker(ctx, address)
	defer stop()
	return ask()
}

// asker gives a function that sends one request and reads the answer.
func (l proxyLoad) asker(ctx context.Context, address string) (ask func() error, stop func()) {
	if l.http2 {
		return l.http2Asker(ctx, address)
	}
	var conn net.Conn
	var r *bufio.Reader
	stop = func() {
		if conn != nil {
			conn.Close()
			conn = nil
		}
	}
	message := l.message()
	return func() (err error) {
		if conn == nil {
			if conn, err = l.dial(ctx, address); err != nil {
				return err
			}
			r = bufio.NewReaderSize(conn, 32<<10)
		}
		if _, err := conn.Write(message); err != nil {
			return err
		}
		err = readAnswer(r)
		if l.fresh {
			stop()
		}
		return err
	}, stop
}

func (l proxyLoad) message() []byte {
	method, headers := "GET", []string{"Host: " + cmp.Or(l.host, trafficHost)}
	if l.fresh {
		headers = append(headers, "Connection: close")
	}
	if l.header != "" {
		headers = append(headers, l.header)
	}
	if l.body != "" {
		method, headers = "POST", append(headers, "content-type: application/x-www-form-urlencoded", fmt.Sprint("content-length: ", len(l.body)))
	}
	return fmt.Appendf(nil, "%s %s HTTP/1.1\r\n%s\r\n\r\n%s", method, l.path, strings.Join(headers, "\r\n"), l.body)
}

func (l proxyLoad) dial(ctx context.Context, address string) (net.Conn, error) {
	if l.from != nil {
		return l.from(ctx, "tcp", address)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil || !l.tls {
		return conn, err
	}
	secure := tls.Client(conn, &tls.Config{RootCAs: l.roots, ServerName: trafficHost})
	return secure, secure.HandshakeContext(ctx)
}

// readAnswer reads an answer with a length.
func readAnswer(r *bufio.Reader) error {
	length, status := -1, ""
	for {
		line, err := r.ReadSlice('\n')
		if err != nil {
			return err
		}
		if status == "" {
			status = string(line)
			continue
		}
		if len(line) <= 2 {
			break
		}
		if name, value, _ := strings.Cut(string(line), ":"); strings.EqualFold(name, "content-length") {
			if _, err := fmt.Sscan(value, &length); err != nil {
				return err
			}
		}
	}
	if !strings.Contains(status, " 200 ") || length < 0 {
		return fmt.Errorf("answered %q with length %d", strings.TrimSpace(status), length)
	}
	_, err := r.Discard(length)
	return err
}

// http2Asker has a connection of its own.
func (l proxyLoad) http2Asker(ctx context.Context, address string) (ask func() error, stop func()) {
	transport := &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: l.roots, ServerName: trafficHost},
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		},
	}
	return func() error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+trafficHost+l.path, nil)
		if err != nil {
			return err
		}
		response, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK || response.ProtoMajor != 2 {
			return fmt.Errorf("answered %s over %s", response.Status, response.Proto)
		}
		_, err = io.Copy(io.Discard, response.Body)
		return err
	}, transport.CloseIdleConnections
}
