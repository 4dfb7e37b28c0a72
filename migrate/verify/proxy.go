package verify

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
)

const (
	// maxHeaders bounds the size of the headers of a response.
	maxHeaders = 256 << 10
	// maxStockPage is more than the size of the pages that NGINX and HAProxy generate.
	maxStockPage = 1024
)

// wrongName is the reason for a certificate that is for other hosts.
const wrongName = "certificate name does not match the host"

// Proxy is the address of one of the two proxies.
type Proxy struct {
	Host string
	Port int
	TLS  bool
}

// ParseProxy parses an http or https URL without a path, or HOST:PORT, which means HTTP.
func ParseProxy(field, text string) (Proxy, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	// The error does not quote the text, which may contain a password.
	invalid := fault.Field(field, "must be HOST:PORT, or an http or https URL without a user, path or query")
	u, err := url.Parse(text)
	if err != nil || u.User != nil || u.RawQuery+u.Fragment+strings.TrimPrefix(u.Path, "/") != "" || !ValidHost(u.Host) {
		return Proxy{}, invalid
	}
	usual, ok := map[string]string{"http": "80", "https": "443"}[u.Scheme]
	port, err := strconv.ParseUint(cmp.Or(u.Port(), usual), 10, 16)
	if !ok || err != nil || port == 0 {
		return Proxy{}, invalid
	}
	return Proxy{u.Hostname(), int(port), u.Scheme == "https"}, nil
}

// Address returns HOST:PORT.
func (p Proxy) Address() string { return net.JoinHostPort(p.Host, strconv.Itoa(p.Port)) }

// response is what is compared of a response.
type response struct {
	// status is the status code, or the reason why there is no response.
	status string
	code   int
	header http.Header
	// body describes the size and the hash of the body.
	body string
	// stock is set for a redirect or an error page that the proxy itself generated.
	stock bool
}

// send makes one request on a new connection. It returns an error only if it cannot connect.
func (p Proxy) send(ctx context.Context, r Request, o *Options) (response, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", p.Address())
	if err != nil {
		return response{}, err
	}
	defer func() { _ = raw.Close() }()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := raw
	if p.TLS {
		config := cmp.Or(o.TLS, &tls.Config{MinVersion: tls.VersionTLS12}).Clone()
		config.ServerName = cmp.Or(config.ServerName, (&url.URL{Host: r.Host}).Hostname())
		secure := tls.Client(raw, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			return response{status: failure(ctx, err, "TLS handshake failed")}, nil
		}
		conn = secure
	}
	lines := slices.Concat([]string{r.Method + " " + r.Target + " HTTP/1.1", "Host: " + r.Host, "Connection: close"}, r.Headers, o.Headers)
	for _, usual := range []string{"User-Agent: supercluster-verify", "Accept: */*"} {
		name, _, _ := strings.Cut(strings.ToLower(usual), " ")
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(strings.ToLower(line), name) }) {
			lines = append(lines, usual)
		}
	}
	if !r.safe() {
		lines = append(lines, "Content-Length: 0")
	}
	_, _ = io.WriteString(conn, strings.Join(lines, "\r\n")+"\r\n\r\n") // a failure shows in the response
	return receive(ctx, conn, r.Method, o.MaxBody), nil
}

func receive(ctx context.Context, conn io.Reader, method string, maxBody int64) response {
	limited := &io.LimitedReader{R: conn, N: maxHeaders}
	in := bufio.NewReader(limited)
	for {
		res, err := http.ReadResponse(in, &http.Request{Method: method})
		if err != nil {
			return response{status: failure(ctx, err, "no HTTP response")}
		}
		if res.StatusCode < http.StatusOK && res.StatusCode != http.StatusSwitchingProtocols {
			_ = res.Body.Close()
			continue
		}
		limited.N = maxHeaders + 16*maxBody // chunks add to the size
		out := response{status: strconv.Itoa(res.StatusCode), code: res.StatusCode, header: res.Header}
		var start bytes.Buffer
		hash := sha256.New()
		body := io.TeeReader(io.LimitReader(res.Body, maxBody), hash)
		size, err := start.ReadFrom(io.LimitReader(body, maxStockPage))
		if err == nil {
			var rest int64
			rest, err = io.Copy(io.Discard, body)
			size += rest
		}
		limited.N = 0 // or Close would read the rest
		_ = res.Body.Close()
		if out.body = fmt.Sprintf("%d bytes, sha256 %x", size, hash.Sum(nil)[:8]); err != nil {
			out.body += ", incomplete"
		}
		out.stock = res.StatusCode >= http.StatusMultipleChoices && size < maxStockPage &&
			(method == http.MethodHead || size == 0 && res.StatusCode < http.StatusBadRequest || stockPage().Match(start.Bytes()))
		return out
	}
}

func failure(ctx context.Context, err error, otherwise string) string {
	var untrusted *tls.CertificateVerificationError
	switch {
	case errors.As(err, new(x509.HostnameError)):
		return wrongName
	case errors.As(err, &untrusted):
		return "certificate not trusted"
	case ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded):
		return "timed out"
	default:
		return otherwise
	}
}
