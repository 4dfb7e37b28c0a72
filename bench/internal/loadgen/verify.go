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
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: config.Clone(), ForceAttemptHTTP2: l.HTTP2}}
	defer client.CloseIdleConnections()
	for n := range max(100, len(l.Hosts)) {
		if err := l.verifyHost(ctx, client, l.Hosts[n%len(l.Hosts)]); err != nil {
			return err
		}
	}
	return nil
}

func (l Load) verifyHost(ctx context.Context, client *http.Client, host string) error {
	method, message, header := http.MethodGet, "", http.Header{}
	if l.GRPC {
		method, message, header = http.MethodPost, Message, http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}}
	}
	request, err := http.NewRequestWithContext(ctx, method, l.url(), strings.NewReader(message))
	if err != nil {
		return err
	}
	request.Host, request.Header = host, header
	r, err := client.Do(request)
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
