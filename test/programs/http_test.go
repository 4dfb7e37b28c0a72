package programs

import (
	"context"
	"io"
	"net/http"
	"strings"
)

// httpClient returns a client with the operator's certificate.
func (s *session) httpClient() *http.Client {
	return &http.Client{Transport: &http.Transport{TLSClientConfig: s.region.tlsConfig(operator), DisableKeepAlives: true}}
}

func request(ctx context.Context, client *http.Client, method, url, body string) (status int, response string, err error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	res, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(res.Body)
	return res.StatusCode, string(text), err
}
