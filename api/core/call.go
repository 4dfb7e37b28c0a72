package core

import (
	"context"

	"supercluster/registry"
)

// Call is the state of one API call that handlers and forwarding share.
type Call struct {
	*Caller
	// Method is the full gRPC method name.
	Method string
	// Request is the decoded request of a unary call.
	Request any
	// Wish returns the caller's forwarding preference.
	Wish func(ctx context.Context) Wish
	// Visitor is set if the client has failed over from another region.
	Visitor *Visitor
	// Relayed is set if another node of the region passed the call to this node, the leader.
	Relayed bool
	// Abort is set for a stream. It ends the stream with an error, and unblocks a send. It must not be
	// called after the handler has returned.
	Abort func(cause error)
	// AuditDenial is set for a stream. It records a denial that does not end the stream.
	AuditDenial func(err error)
	// Defer is set if the server can propose the operation of this write together with others.
	Defer Deferrer
	// OmitConfig is set if the client does not read the entry in the response to PutConfig.
	OmitConfig bool

	digest registry.RequestDigest
}

type callKey struct{}

// WithCall returns a context that carries a call. All state of a call is in this one value, because
// each context value costs an allocation.
func WithCall(ctx context.Context, c *Call) context.Context {
	return context.WithValue(ctx, callKey{}, c)
}

// CallFrom returns the call that a context carries, or an anonymous call if it has none.
func CallFrom(ctx context.Context) *Call {
	if c, ok := ctx.Value(callKey{}).(*Call); ok {
		return c
	}
	return &Call{Caller: &Caller{}}
}
