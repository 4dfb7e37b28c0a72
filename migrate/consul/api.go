package consul

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

const (
	// maxResponse bounds a response. The largest is the list of key names, which Consul cannot paginate.
	maxResponse  = 512 << 20
	maxErrorText = 512
	firstPause   = 50 * time.Millisecond
	maxPause     = 2 * time.Second
)

// API is one side of an import. It is safe for concurrent use, and its fields must not change after the first request.
type API struct {
	// Name is the name of the product in messages.
	Name string
	// URLs are the base URLs of servers. The next one is used when one fails.
	URLs []string
	// Query is added to each request.
	Query     url.Values
	Transport http.RoundTripper
	// Authorize adds the credentials to a request.
	Authorize func(*http.Request) error
	// Timeout limits each request, including its retries.
	Timeout time.Duration
	// Hints are added to errors of these kinds.
	Hints map[fault.Kind]string

	current atomic.Uint32
	// onlyConsul rejects responses of SuperCluster, which can take over the address at any time.
	onlyConsul atomic.Bool
}

// statusError is a response with a status other than 200.
type statusError struct {
	status int
	body   []byte
}

func (e *statusError) Error() string {
	text := strings.Join(strings.Fields(string(e.body[:min(len(e.body), maxErrorText)])), " ")
	return strings.TrimSuffix(http.StatusText(e.status)+": "+text, ": ")
}

func (e *statusError) kind() fault.Kind {
	has := func(text string) bool { return bytes.Contains(e.body, []byte(text)) }
	switch s := e.status; {
	case s == http.StatusForbidden, s == http.StatusUnauthorized:
		return fault.Denied
	case s == http.StatusNotFound:
		return fault.NotFound
	case s == http.StatusConflict:
		return fault.Conflict
	case s == http.StatusRequestEntityTooLarge:
		return fault.TooLarge
	case s == http.StatusTooManyRequests && has("quota"):
		return fault.Exhausted
	case s == http.StatusTooManyRequests:
		return fault.Busy
	case s == http.StatusNotImplemented:
		return fault.Unsupported
	case s < http.StatusInternalServerError, has("No path to datacenter"), has("invalid config entry kind"), has("Connect must be enabled"), has("peering must be enabled"):
		return fault.Invalid
	}
	return fault.Unavailable
}

// responded returns the response that caused an error, if it has one of the statuses.
func responded(err error, statuses ...int) (*statusError, bool) {
	if e, ok := errors.AsType[*statusError](err); ok {
		for _, status := range statuses {
			if e.status == status {
				return e, true
			}
		}
	}
	return nil, false
}

// get makes a consistent read, and reports whether ACLs have removed results.
func (a *API) get(ctx context.Context, path string, into any) (filtered bool, err error) {
	return a.call(ctx, http.MethodGet, path, url.Values{"consistent": {""}}, nil, into)
}

// call makes a request that is safe to repeat. path must be escaped. body and into may be nil.
func (a *API) call(ctx context.Context, method, path string, query url.Values, body, into any) (filtered bool, err error) {
	var data []byte
	if body != nil {
		if data, err = json.Marshal(body); err != nil {
			return false, err
		}
	}
	all := url.Values{}
	maps.Copy(all, a.Query)
	maps.Copy(all, query)
	limited, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	backoff := retry.Backoff{First: firstPause, Max: maxPause}
	for {
		at := a.current.Load()
		base := a.URLs[int(at)%len(a.URLs)]
		filtered, err = a.send(limited, method, base+"/v1/"+path+"?"+all.Encode(), data, into)
		if err == nil {
			return filtered, nil
		}
		failure := a.explain(base, err)
		if failure.Kind != fault.Unavailable && failure.Kind != fault.Busy {
			return false, failure
		}
		a.current.CompareAndSwap(at, at+1)
		select {
		case <-limited.Done():
			if ctx.Err() != nil {
				return false, fault.New(fault.Canceled, "the import was interrupted").WithHint("repeating it is safe")
			}
			return false, failure
		case <-time.After(backoff.Next()):
		}
	}
}

// send follows no redirect, which could pass the token to another server.
func (a *API) send(ctx context.Context, method, target string, body []byte, into any) (filtered bool, err error) {
	req, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return false, fault.Wrap(fault.Invalid, err, "the address of %s is invalid", a.Name)
	}
	if err := a.Authorize(req); err != nil {
		return false, err
	}
	res, err := a.Transport.RoundTrip(req)
	if err != nil {
		return false, err
	}
	defer func() { _ = res.Body.Close() }()
	data, err := io.ReadAll(io.LimitReader(res.Body, maxResponse+1))
	if err == nil && a.onlyConsul.Load() && res.Header.Get(suspectHeader) != "" && !strings.HasSuffix(req.URL.EscapedPath(), "/v1/"+probePath) {
		err = a.rejectSuperCluster(ctx)
	}
	switch {
	case err != nil:
		return false, err
	case len(data) > maxResponse:
		return false, fault.New(fault.TooLarge, "a response of %s is larger than %s", a.Name, fault.Size(maxResponse)).
			WithHint("copy the keys in parts, with --prefix")
	case res.StatusCode != http.StatusOK:
		return false, &statusError{res.StatusCode, data}
	case into != nil && json.Unmarshal(data, into) != nil:
		return false, fault.New(fault.Invalid, "the response of %s to %s %s is not in the format of Consul's API", req.URL.Host, method, req.URL.Path)
	}
	return res.Header.Get("X-Consul-Results-Filtered-By-ACLs") == "true", nil
}

func (a *API) explain(base string, err error) *fault.Error {
	if e, ok := fault.As(err); ok {
		return e
	}
	kind := fault.Unavailable
	if e, ok := errors.AsType[*statusError](err); ok {
		kind = e.kind()
	} else if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		kind = fault.Unauthenticated
	}
	e := fault.Wrap(kind, err, "%s at %s", a.Name, base)
	e.Hint = a.Hints[kind]
	return e
}

// operation is an operation of a transaction.
type operation struct {
	KV                   *keyOperation `json:",omitempty"`
	Node, Service, Check any           `json:",omitempty"`
}

type txnResult struct {
	Results []struct{ KV *keyEntry }
	Errors  []txnError
}

type txnError struct {
	OpIndex int
	What    string
}

// txn runs a transaction. If its operations fail, the result has errors with valid indexes.
func (a *API) txn(ctx context.Context, ops []operation) (result txnResult, err error) {
	_, err = a.call(ctx, http.MethodPut, "txn", url.Values{"consistent": {""}}, ops, &result)
	e, failed := responded(err, http.StatusConflict)
	if !failed || json.Unmarshal(e.body, &result) != nil || len(result.Errors) == 0 {
		return result, err
	}
	for _, failure := range result.Errors {
		if failure.OpIndex < 0 || failure.OpIndex >= len(ops) {
			return result, err
		}
	}
	return result, nil
}

// rejection returns the reason why a request can never succeed. It is empty for an error that must end the import.
func rejection(err error) string {
	if e, ok := responded(err, http.StatusBadRequest, http.StatusConflict, http.StatusRequestEntityTooLarge, http.StatusNotImplemented); ok {
		return strings.TrimPrefix(e.Error(), http.StatusText(e.status)+": ")
	}
	return ""
}
