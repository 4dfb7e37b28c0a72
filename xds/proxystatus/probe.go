package proxystatus

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// The limits of the kubelet.
const (
	maxRedirects = 10
	maxBody      = 10 << 10
)

// run probes the application as the kubelet would. It returns the problem, or "" for success.
func (p probe) run(ctx context.Context, host netip.Addr, agent string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(max(p.TimeoutSeconds, 1))*time.Second)
	defer cancel()
	address := netip.AddrPortFrom(host, p.ports()[0]).String()
	switch {
	case p.HTTPGet != nil:
		return p.HTTPGet.run(ctx, address, kubeletAgent(agent))
	case p.GRPC != nil:
		return p.GRPC.run(ctx, address, kubeletAgent(agent))
	}
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = c.Close() // the probe has succeeded
	}
	return describe(err)
}

// kubeletAgent returns the user agent by which applications recognize a probe. The caller supplies only a version.
func kubeletAgent(agent string) string {
	const prefix, maxVersion = "kube-probe/", 16
	if version, ok := strings.CutPrefix(agent, prefix); ok && len(version) <= maxVersion && strings.Trim(version, "0123456789.+") == "" {
		return agent
	}
	return prefix + "1"
}

// describe leaves out the text of an error, which can quote the response.
func describe(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, context.DeadlineExceeded):
		return "the application did not respond in time"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "the application refused the connection"
	default:
		return "the application sent no valid response"
	}
}

func (p *httpProbe) run(ctx context.Context, address, agent string) string {
	transport := &http.Transport{
		DisableKeepAlives: true, DisableCompression: true, ForceAttemptHTTP2: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, // the kubelet verifies no certificate
	}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport, CheckRedirect: stayOnHost}).Do(p.request(address, agent).WithContext(ctx))
	if err != nil {
		return describe(err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode < http.StatusOK || response.StatusCode >= http.StatusBadRequest {
		return fmt.Sprintf("the application responded with status %d", response.StatusCode)
	}
	_, err = io.Copy(io.Discard, io.LimitReader(response.Body, maxBody))
	return describe(err)
}

func (p *httpProbe) request(address, agent string) *http.Request {
	target, err := url.Parse(p.Path)
	if err != nil || target.Opaque != "" {
		target = &url.URL{Path: p.Path}
	}
	target.Scheme, target.Host = strings.ToLower(cmp.Or(p.Scheme, "HTTP")), address
	if !strings.HasPrefix(target.Path, "/") {
		target.Path = "/" + target.Path
	}
	header := http.Header{}
	for _, h := range p.Headers {
		header.Add(h.Name, h.Value)
	}
	for name, value := range map[string]string{"User-Agent": agent, "Accept": "*/*"} {
		if header[name] == nil {
			header.Set(name, value)
		}
	}
	if header.Get("Accept") == "" {
		header.Del("Accept")
	}
	return &http.Request{Method: http.MethodGet, URL: target, Header: header, Host: header.Get("Host")}
}

// stayOnHost makes a redirect to another host the final response, which counts as a success.
func stayOnHost(next *http.Request, earlier []*http.Request) error {
	switch {
	case next.URL.Hostname() != earlier[0].URL.Hostname():
		return http.ErrUseLastResponse
	case len(earlier) >= maxRedirects:
		return errors.New("too many redirects")
	}
	return nil
}

func (p *grpcProbe) run(ctx context.Context, address, agent string) string {
	c, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(), grpc.WithUserAgent(agent))
	if err != nil {
		return describe(err)
	}
	defer func() { _ = c.Close() }()
	response, err := grpc_health_v1.NewHealthClient(c).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: p.Service})
	switch {
	case err != nil:
		return "the health check failed with code " + status.Code(err).String()
	case response.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVING:
		return "the application is " + response.GetStatus().String()
	}
	return ""
}
