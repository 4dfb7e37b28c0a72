package loadgen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// Verify requests every host and checks the protocol, the body and the gRPC status, which wrk and h2load do not.
// It also warms up the proxy.
func (l Load) Verify(ctx context.Context, config *tls.Config) error {
	if l.driven() {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		_, err := l.connect(ctx, config)
		return err
	}
	client := l.client(config)
	defer client.CloseIdleConnections()
	requests := 100
	if l.Form != "" {
		requests = 10 // a firewall takes long for each
	}
	for n := range max(requests, len(l.Hosts)) {
		if err := l.verifyHost(ctx, client, l.Hosts[n%len(l.Hosts)]); err != nil {
			return err
		}
	}
	return nil
}

func (l Load) client(config *tls.Config) *http.Client {
	var protocols http.Protocols
	protocols.SetHTTP1(!l.HTTP2)
	protocols.SetHTTP2(l.HTTP2)
	protocols.SetUnencryptedHTTP2(l.HTTP2)
	return &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: config.Clone(), Protocols: &protocols}}
}

// ExpectDenial sends one request without TLS, which must get 403 or the gRPC status PERMISSION_DENIED.
func (l Load) ExpectDenial(ctx context.Context) error {
	client := l.client(nil)
	defer client.CloseIdleConnections()
	r, err := l.send(ctx, client, l.Hosts[0])
	if err != nil {
		return err
	}
	if r.StatusCode != http.StatusForbidden && r.Header.Get("Grpc-Status") != "7" {
		err = fmt.Errorf("%s does not deny the call: %s, headers %v", l.Hosts[0], r.Status, r.Header)
	}
	return errors.Join(err, r.Body.Close())
}

// Expect sends one request without TLS to the first host, and checks its status.
func (l Load) Expect(ctx context.Context, status int) error {
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := l.send(ctx, client, l.Hosts[0])
	if err != nil {
		return err
	}
	if r.StatusCode != status {
		err = fmt.Errorf("%s responded with %s, want %d", l.Hosts[0], r.Status, status)
	}
	return errors.Join(err, r.Body.Close())
}

func (l Load) send(ctx context.Context, client *http.Client, host string) (*http.Response, error) {
	method, message, header := http.MethodGet, "", http.Header{}
	if l.GRPC {
		method, message, header = http.MethodPost, Message, http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	}
	if l.Form != "" {
		method, message, header = http.MethodPost, l.Form, http.Header{"Content-Type": {formType}}
	}
	if name, value, ok := strings.Cut(l.Header, ": "); ok {
		header.Set(name, value)
	}
	request, err := http.NewRequestWithContext(ctx, method, l.url(), strings.NewReader(message))
	if err != nil {
		return nil, err
	}
	request.Host, request.Header = host, header
	return client.Do(request)
}

func (l Load) verifyHost(ctx context.Context, client *http.Client, host string) error {
	r, err := l.send(ctx, client, host)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(r.Body)
	if err := errors.Join(err, r.Body.Close()); err != nil {
		return err
	}
	if r.StatusCode != http.StatusOK || r.Close || (r.ProtoMajor == 2) != l.HTTP2 || string(body) != l.Body || l.GRPC && r.Trailer.Get("Grpc-Status") != "0" {
		return fmt.Errorf("unexpected response from %s: %s %s, headers %v, %d bytes %.80q, trailers %v", host, r.Proto, r.Status, r.Header, len(body), body, r.Trailer)
	}
	return nil
}
