package endpoint

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"time"

	"supercluster/api/consul/wire"
)

// Decode reads the body into v.
func (r *Request) Decode(v any) error {
	if err := wire.Decode(r.Body, v); err != nil {
		return Errorf(http.StatusBadRequest, "Request decode failed: %v", err)
	}
	return nil
}

// Bool returns a parameter that is true if it has no value.
func (r *Request) Bool(name string) (bool, error) {
	text := r.Query.Get(name)
	if text == "" {
		return r.Query.Has(name), nil
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, Errorf(http.StatusBadRequest, "Invalid value for ?%s", name)
	}
	return on, nil
}

// NodeHeader is the header in which an agent names its node in the requests that it passes on.
const NodeHeader = "X-Supercluster-Node"

// Node returns the node that the client talks to: that of its agent, or else this server. It is the default node
// of a session and the node that events are filtered for, and grants nothing.
func (r *Request) Node(server string) string { return cmp.Or(r.HTTP.Header.Get(NodeHeader), server) }

// Block runs a blocking query. read returns the current response and a channel that is closed, or
// receives, when it may have changed. Block returns the first response with an index above that of the
// request, or the latest one when the wait ends.
func (r *Request) Block(ctx context.Context, read func() (Response, <-chan struct{}, error)) (Response, error) {
	res, changed, err := read()
	if err != nil || r.Index == 0 || res.Index > r.Index {
		return res, err
	}
	if r.Origin != nil {
		r.Origin.Waiting()
	}
	timer := time.NewTimer(r.Wait)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return Response{}, context.Cause(ctx)
		case <-timer.C:
			res, _, err = read()
			return res, err
		case <-changed:
		}
		if res, changed, err = read(); err != nil || res.Index > r.Index {
			return res, err
		}
	}
}
