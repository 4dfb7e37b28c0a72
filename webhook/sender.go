package webhook

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"time"

	"supercluster/internal/security/dialguard"
	"supercluster/internal/security/signedhook"
	"supercluster/registry"
)

const (
	// maxResponse bounds the header of a response, and separately the part of its body that is read.
	maxResponse = 64 << 10
	// bodyTimeout is how long a body may take. It is read only so that the connection can be reused.
	bodyTimeout = 250 * time.Millisecond
	idleTimeout = time.Minute
)

// message is the content of one request.
type message struct {
	id, contentType string
	body            []byte
}

// result is the outcome of one request.
type result struct {
	// status is 0 if there was no response.
	status int
	// problem is empty if the receiver accepted the message.
	problem    string
	retryAfter time.Duration
}

// sender signs messages and posts them to the receiver of one webhook. It uses a transport directly,
// so it follows no redirects, and it uses no proxy, which would bypass the address filter.
type sender struct {
	url, agent string
	keys       [][]byte
	timeout    time.Duration
	transport  *http.Transport
}

func newSender(cfg *Config, hook *registry.WebhookView) (*sender, error) {
	m := hook.Message
	keys, err := registry.OpenWebhookKeys(cfg.Secrets, m)
	if err != nil {
		return nil, err
	}
	timeout := m.GetTimeout().AsDuration()
	guard := dialguard.Guard{Who: "webhooks", AllowLinkLocal: cfg.AllowLinkLocal, DenyLoopback: hook.TenantBound}
	dialer := &net.Dialer{Timeout: timeout, Control: func(_, address string, _ syscall.RawConn) error {
		_, err := guard.Permit(address, cfg.IsServer)
		return err
	}}
	return &sender{url: m.GetUrl(), agent: "supercluster/" + cfg.Version, keys: keys, timeout: timeout, transport: &http.Transport{
		DialContext: dialer.DialContext, TLSClientConfig: dialguard.TLSConfig(m.GetCa()), TLSHandshakeTimeout: timeout, ForceAttemptHTTP2: true,
		IdleConnTimeout: idleTimeout, MaxResponseHeaderBytes: maxResponse, DisableCompression: true,
	}}, nil
}

func (s *sender) close() { s.transport.CloseIdleConnections() }

// send makes one attempt to deliver a message.
func (s *sender) send(ctx context.Context, m message) result {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(m.body))
	if err != nil {
		return result{problem: "the URL is not valid"}
	}
	req.Header = http.Header{
		"Content-Type": {m.contentType}, "User-Agent": {s.agent},
		"Idempotency-Key": nil, // not sent; lets the transport retry if the receiver had closed an idle connection
	}
	signedhook.Sign(req.Header, m.id, m.body, time.Now(), s.keys...)
	resp, err := s.transport.RoundTrip(req)
	if err != nil {
		s.close() // an HTTP/2 connection that hangs would be used again
		if ctx.Err() != nil {
			return result{problem: fmt.Sprintf("the receiver did not respond within %v", s.timeout)}
		}
		return result{problem: signedhook.Describe(err)}
	}
	if resp.ContentLength != 0 && resp.StatusCode >= http.StatusOK {
		defer time.AfterFunc(bodyTimeout, cancel).Stop()
		_, _ = io.CopyN(io.Discard, resp.Body, maxResponse) // only the status counts
	}
	_ = resp.Body.Close()
	return resultOf(resp)
}

// resultOf repeats nothing of a response but its status code, so that a webhook cannot be used to
// read from hosts that only the server reaches.
func resultOf(resp *http.Response) result {
	res := result{status: resp.StatusCode, problem: signedhook.Rejection(resp.StatusCode)}
	if res.problem == "" {
		return res
	}
	after := resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(after, 10, 32); err == nil {
		res.retryAfter = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(after); err == nil {
		res.retryAfter = max(time.Until(at), 0)
	}
	return res
}
