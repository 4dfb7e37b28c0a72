package status

import (
	"math"

	"supercluster/internal/base/fault"
)

// Body is an error as HTTP answers show it.
type Body struct {
	Kind    string `json:"kind"`
	Message string `json:"message"`
	Field   string `json:"field,omitempty"`
	Hint    string `json:"hint,omitempty"`
	// Reason and Details are those of fault.Error.
	Reason  string            `json:"reason,omitempty"`
	Details map[string]string `json:"details,omitempty"`
	// Revision goes with compacted, future-revision, conflict and slow-consumer.
	Revision  uint64 `json:"revision,omitempty,string"`
	RequestID string `json:"request_id,omitempty"`
	// RetryAfterSeconds is the Retry-After header, rounded up.
	RetryAfterSeconds int64 `json:"retry_after_seconds,omitempty"`
}

// unknownPath is a reason that only the HTTP API has.
const unknownPath fault.Reason = "unknown-path"

// UnknownPath returns the error for a path that the HTTP API does not have. Its reason tells it from a missing record.
func UnknownPath(path string) *fault.Error {
	return fault.New(fault.NotFound, "path %s not found", path).WithReason(unknownPath, nil)
}

// NewBody makes the HTTP form of an error.
func NewBody(err error, requestID string) Body {
	e := printable(Public(err))
	return Body{
		Kind: e.Kind.String(), Message: e.Message, Field: e.Field, Hint: e.Hint, Revision: e.Revision, RequestID: requestID,
		Reason: string(e.Reason), Details: e.Details, RetryAfterSeconds: int64(math.Ceil(e.RetryAfter.Seconds())),
	}
}

// Fault rebuilds the fault that a server sent over HTTP.
func (b Body) Fault() *fault.Error {
	kind, ok := fault.KindNamed(b.Kind)
	if !ok {
		kind = fault.Internal
	}
	return fault.Received(&fault.Error{
		Kind: kind, Message: b.Message, Field: b.Field, Hint: b.Hint, Revision: b.Revision, Reason: fault.Reason(b.Reason), Details: b.Details,
	})
}
