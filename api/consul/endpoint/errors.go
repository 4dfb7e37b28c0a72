package endpoint

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
)

// Unwrap returns the error with a kind, for logs, metrics and the audit log. Consul responds to many
// invalid requests with status 500, so that status does not mean an internal error.
func (e *Error) Unwrap() error {
	kind := fault.Invalid
	switch e.Status {
	case http.StatusForbidden:
		kind = fault.Denied
	case http.StatusNotFound:
		kind = fault.NotFound
	case http.StatusConflict:
		kind = fault.Conflict
	case http.StatusRequestEntityTooLarge:
		kind = fault.TooLarge
	case http.StatusTooManyRequests:
		kind = fault.Busy
	case http.StatusNotImplemented, http.StatusUnauthorized: // the latter is Consul's for a disabled feature
		kind = fault.Unsupported
	case http.StatusServiceUnavailable:
		kind = fault.Unavailable
	}
	return &fault.Error{Kind: kind, Message: e.Text}
}

// ErrorOf returns the status and the text of an error. Clients match the start of the text, so
// Consul's wording comes first and the details follow.
func ErrorOf(err error) *Error {
	var e *Error
	if errors.As(err, &e) {
		return e
	}
	f := status.Public(err)
	code, prefix := http.StatusInternalServerError, ""
	switch f.Kind {
	case fault.Invalid, fault.FutureRevision, fault.Compacted:
		code = http.StatusBadRequest
	case fault.Unauthenticated:
		code, prefix = http.StatusForbidden, "ACL not found: "
	case fault.Denied:
		code, prefix = http.StatusForbidden, "Permission denied: "
		if f.Reason == fault.MissingPermission && f.Field == "" { // the message starts with the same words; see fault.Deny
			return &Error{Status: code, Text: "Permission denied " + strings.TrimPrefix(f.Text(), "permission denied ")}
		}
	case fault.NotFound:
		code = http.StatusNotFound
	case fault.Exists, fault.Conflict:
		code = http.StatusConflict
	case fault.TooLarge:
		code = http.StatusRequestEntityTooLarge
	case fault.Busy, fault.Exhausted:
		code = http.StatusTooManyRequests
	case fault.Unavailable:
		prefix = "No cluster leader: "
	case fault.Unsupported:
		code = http.StatusNotImplemented
	default:
	}
	return &Error{Status: code, Text: prefix + f.Text()}
}

// WriteError responds with an error in plain text.
func WriteError(w http.ResponseWriter, err error) {
	e := ErrorOf(err)
	if f, ok := fault.As(err); ok && f.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.FormatInt(int64((f.RetryAfter+time.Second-1)/time.Second), 10))
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(e.Status)
	_, _ = io.WriteString(w, redact.All(e.Text)) // fails only if the client has disconnected
}
