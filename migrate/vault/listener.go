package vault

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"

	"supercluster/internal/base/fault"
)

// Listener is SuperCluster's Vault API, which is the only one that has policies and login methods.
type Listener struct {
	URL    *url.URL
	Client *http.Client
	// Authorize adds the token to a request.
	Authorize func(*http.Request) error
	// Namespace is the value of the namespace header.
	Namespace string
}

type reply struct {
	Data             settings
	Errors, Warnings []string
	Reason, Version  string
}

// get returns the data of an object, or nil if it does not exist.
func (l *Listener) get(ctx context.Context, path string) (settings, error) {
	r, err := l.send(ctx, http.MethodGet, path, nil)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	return r.Data, err
}

func (l *Listener) send(ctx context.Context, method, path string, body settings) (r reply, err error) {
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return r, fault.New(fault.Invalid, "the response of Vault has an unexpected format")
		}
	}
	to := *l.URL
	to.Path = "/v1/" + path
	req, err := http.NewRequestWithContext(ctx, method, to.String(), bytes.NewReader(text))
	if err != nil {
		return r, fault.Wrap(fault.Invalid, err, "the path is not valid")
	}
	if req.Header.Set("X-Vault-Namespace", l.Namespace); l.Authorize != nil {
		if err := l.Authorize(req); err != nil {
			return r, err
		}
	}
	resp, err := l.Client.Do(req)
	if err != nil {
		return r, fault.New(fault.Unavailable, "cannot reach SuperCluster's Vault API: %v", err).WithHint("check --logins-to and listen.vault")
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent && json.NewDecoder(io.LimitReader(resp.Body, maxResponse)).Decode(&r) != nil {
		return r, fault.New(fault.Unavailable, "%s does not serve the Vault API", l.URL.Host).WithHint("check --logins-to and listen.vault")
	}
	kind := fault.Invalid
	switch resp.StatusCode {
	case http.StatusOK, http.StatusNoContent:
		return r, nil
	case http.StatusNotFound:
		kind = fault.NotFound
	case http.StatusForbidden:
		kind = fault.Denied
	case http.StatusTooManyRequests:
		kind = fault.Busy
	case http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		kind = fault.Unavailable
	}
	if r.Reason != "" {
		r.Errors = []string{r.Reason}
	}
	return r, fault.New(kind, "SuperCluster returned %d: %.500s", resp.StatusCode, strings.Join(r.Errors, "; "))
}

// Check fails unless the listener is SuperCluster's. It sends no token.
func (l *Listener) Check(ctx context.Context) error {
	anonymous := *l
	anonymous.Authorize = nil
	r, err := anonymous.send(ctx, http.MethodGet, "sys/health", nil)
	if err == nil && !strings.HasSuffix(r.Version, "+supercluster") {
		err = fault.Field("--logins-to", "is not SuperCluster's Vault API").WithHint("specify the address in listen.vault of a server")
	}
	return err
}
