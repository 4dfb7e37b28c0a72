package adminsocket

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"path/filepath"
	"syscall"
	"time"

	"supercluster/api/status"
	"supercluster/internal/base/fault"
)

// Request asks for an administrator token.
type Request struct {
	// Reset revokes the current administrator tokens. Without it, there must be no administrator.
	Reset bool `json:"reset,omitempty"`
	// TTL is 0 for a token that does not expire.
	TTL time.Duration `json:"ttl,omitempty"`
	// Timeout is how long the server may wait for its region.
	Timeout time.Duration `json:"timeout"`
}

// Response is the result of a Request.
type Response struct {
	Region  string  `json:"region"`
	Secret  string  `json:"secret"`
	Token   Token   `json:"token"`
	Revoked []Token `json:"revoked"`
	// TokenRequired is true if the server rejects all callers without a token from now on.
	TokenRequired bool `json:"token_required"`
	// Remaining lists the region-wide bindings and tokens that a reset kept, except the new token.
	Remaining []Remaining `json:"remaining,omitempty"`
}

// Remaining describes a region-wide binding or token.
type Remaining struct {
	// Kind is "binding" or "token".
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Creator is the caller that created a token, or that last wrote a binding.
	Creator string   `json:"creator"`
	Roles   []string `json:"roles,omitempty"`
	// Subjects is empty for a token.
	Subjects []string `json:"subjects,omitempty"`
}

// Token describes a token or a login.
type Token struct {
	Name     string    `json:"name"`
	Accessor string    `json:"accessor"`
	Expires  time.Time `json:"expires,omitzero"`
	Login    bool      `json:"login,omitempty"`
}

const (
	route = "/administrator"
	// responseGrace is how much longer than the server the client waits, so that it gets the error.
	responseGrace = 3 * time.Second
	// unknownOutcomeHint applies whenever a token may exist whose secret nobody has.
	unknownOutcomeHint = "check that a majority of the nodes is running, and then run `supercluster rbac reset`"
)

// Call sends a request to the server that runs on a data directory.
func Call(ctx context.Context, dataDir string, req Request) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, req.Timeout+responseGrace)
	defer cancel()
	conn, err := dial(ctx, dataDir)
	if err != nil {
		return nil, dialError(dataDir, err)
	}
	defer func() { _ = conn.Close() }()
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	resp, refusal, err := exchange(ctx, transport, req)
	switch {
	case err != nil:
		return nil, fault.Wrap(fault.OutcomeUnknown, err, "the server did not respond, so a token may or may not have been created").WithHint(unknownOutcomeHint)
	case refusal != nil:
		return nil, refusal.Fault()
	}
	return resp, nil
}

// exchange returns either the response or the error that the server sent.
func exchange(ctx context.Context, transport http.RoundTripper, req Request) (resp *Response, refusal *status.Body, err error) {
	body, err := json.Marshal(req)
	if err != nil {
		return nil, nil, err
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://localhost"+route, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	reply, err := transport.RoundTrip(post)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = reply.Body.Close() }()
	if reply.StatusCode == http.StatusOK {
		resp = &Response{}
		return resp, nil, json.NewDecoder(reply.Body).Decode(resp)
	}
	refusal = &status.Body{}
	return nil, refusal, json.NewDecoder(reply.Body).Decode(refusal)
}

func dialError(dataDir string, err error) error {
	path := filepath.Join(dataDir, Name)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fault.New(fault.Denied, "this user may not open %s", path).
			WithHint("run the command as the user of the server, or as root")
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return fault.New(fault.Unavailable, "no server is listening on %s", path).
			WithHint("run the command on a node that is ready, which requires a majority of its region; " +
				"check the data directory")
	default:
		return fault.Wrap(fault.Unavailable, err, "cannot connect to %s", path)
	}
}
