// Package leading runs work on the leader of a region, and passes requests about that work to it.
//
// It has no state, and is safe for concurrent use.
package leading

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// While calls lead each time that this node becomes the leader, until ctx ends. leads reports the
// current role, and a channel that is closed when it changes. The context of lead then ends, and
// While waits for lead to return before it goes on.
func While(ctx context.Context, leads func() (bool, <-chan struct{}), lead func(context.Context)) {
	for ctx.Err() == nil {
		isLeader, changed := leads()
		term, resign := context.WithCancel(ctx)
		var running sync.WaitGroup
		if isLeader {
			running.Go(func() { lead(term) })
		}
		lifecycle.Await(ctx, changed)
		resign()
		running.Wait()
	}
}

// Region is this node's part of its region. Package region implements it.
type Region interface {
	Leader() string
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Caller sends requests to the leader over the node channel. A payload is the number of a call,
// followed by the encoded request.
type Caller struct {
	Region Region
	// Method is a method of package noderpc.
	Method uint8
	// Idle describes what does not happen while there is no leader, for the error.
	Idle string
}

// Ask sends a request to the leader and decodes its response.
func (c Caller) Ask(ctx context.Context, timeout time.Duration, call byte, req, resp proto.Message) error {
	leader := c.Region.Leader()
	if leader == "" {
		return fault.New(fault.Unavailable, "the region has no leader, so %s", c.Idle).WithHint("see `supercluster members`")
	}
	payload, err := proto.MarshalOptions{}.MarshalAppend([]byte{call}, req)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot encode the request")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	encoded, err := c.Region.Call(ctx, leader, c.Method, payload)
	if err != nil {
		return err
	}
	return proto.Unmarshal(encoded, resp)
}

// Answer decodes a request into req, and returns the encoded response of handle.
func Answer[Req, Resp proto.Message](ctx context.Context, encoded []byte, req Req, handle func(context.Context, Req) (Resp, error)) ([]byte, error) {
	if err := proto.Unmarshal(encoded, req); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot decode the request")
	}
	resp, err := handle(ctx, req)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(resp)
}
