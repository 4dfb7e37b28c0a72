package status

import (
	"net/http"

	"google.golang.org/grpc/codes"

	"supercluster/internal/base/fault"
)

// Row says how one kind of failure is shown.
type Row struct {
	Code codes.Code
	HTTP int
	// Exit is the exit code of the command line.
	Exit int
	// Help says what the kind means and what to do, for people.
	Help string
}

// Exit codes that stand for more than one kind.
const (
	exitInternal = 1
	exitUsage    = 2
	exitDenied   = 3
	exitNotFound = 4
	exitConflict = 5
	exitRetry    = 6
	exitUnknown  = 7
	exitHistory  = 8
	exitExpired  = 9
	exitFull     = 10
	exitNotHome  = 11
	exitCanceled = 130
)

// statusClientClosed is what proxies log for a caller that went away; no client reads it.
const statusClientClosed = 499

var table = [...]Row{
	fault.Internal:           {codes.Internal, http.StatusInternalServerError, exitInternal, "A bug in the server. Report it with the request ID; the server log contains the cause."},
	fault.Invalid:            {codes.InvalidArgument, http.StatusBadRequest, exitUsage, "The request is invalid, and retrying it cannot succeed. `field` identifies the part to change."},
	fault.Unauthenticated:    {codes.Unauthenticated, http.StatusUnauthorized, exitDenied, "The server cannot identify the caller. Send a valid token, or use a client certificate that the server accepts."},
	fault.Denied:             {codes.PermissionDenied, http.StatusForbidden, exitDenied, "The caller lacks permission. Ask an operator to assign another role to the name in the certificate."},
	fault.NotFound:           {codes.NotFound, http.StatusNotFound, exitNotFound, "The resource does not exist. Check its name, tenant and namespace."},
	fault.Exists:             {codes.AlreadyExists, http.StatusConflict, exitConflict, "The resource already exists. Use another name, or update the existing resource."},
	fault.Conflict:           {codes.Aborted, http.StatusConflict, exitConflict, "The record is not at the expected revision, or it is in use. Read it again, then retry. With If-Match the HTTP status is 412."},
	fault.Compacted:          {codes.OutOfRange, http.StatusGone, exitHistory, "The requested revision has been compacted. Start from the revision in the error, or read the current state and watch from there."},
	fault.FutureRevision:     {codes.OutOfRange, http.StatusBadRequest, exitHistory, "The requested revision does not exist yet. Use a revision no higher than the one in the error."},
	fault.TooLarge:           {codes.InvalidArgument, http.StatusRequestEntityTooLarge, exitUsage, "A message, name, value or transaction exceeds its size limit. The message states the limit."},
	fault.Exhausted:          {codes.ResourceExhausted, http.StatusInsufficientStorage, exitFull, "A quota is exhausted or the region is out of disk space. Delete records to free space; deletes still work."},
	fault.Busy:               {codes.ResourceExhausted, http.StatusTooManyRequests, exitRetry, "Too many requests are queued or in flight. Nothing was changed; retry after the delay in the error."},
	fault.Unavailable:        {codes.Unavailable, http.StatusServiceUnavailable, exitRetry, "The region has no leader, or the node is starting or stopping. Nothing was changed; retry, possibly on another node."},
	fault.OutcomeUnknown:     {codes.Unknown, http.StatusGatewayTimeout, exitUnknown, "The write may or may not have been applied. Retry with the same request ID, or read the record to check."},
	fault.IdempotencyExpired: {codes.FailedPrecondition, http.StatusConflict, exitExpired, "The request ID has expired, so the region cannot tell whether the original write was applied. The retry changed nothing; read the record before you write again."},
	fault.Unsupported:        {codes.Unimplemented, http.StatusNotImplemented, exitUsage, "This version or configuration does not support the operation."},
	fault.Corrupt:            {codes.DataLoss, http.StatusInternalServerError, exitInternal, "Stored data failed an integrity check. The affected replica stops and the others continue. Leave it stopped, check its disk, and restore the region from a backup."},
	fault.Canceled:           {codes.Canceled, statusClientClosed, exitCanceled, "The caller canceled the request before the response was sent."},
	fault.Deadline:           {codes.DeadlineExceeded, http.StatusGatewayTimeout, exitRetry, "The timeout expired before a read finished or a write was proposed. Nothing was changed."},
	fault.SlowConsumer:       {codes.Aborted, http.StatusServiceUnavailable, exitHistory, "The client did not keep up with the stream, so the server closed it. Resume from the revision in the error."},
	fault.NotHome:            {codes.FailedPrecondition, http.StatusMisdirectedRequest, exitNotHome, "Another region is the home of the record. Send the request to the region in the message."},
	fault.Sealed:             {codes.Unavailable, http.StatusServiceUnavailable, exitRetry, "The node cannot decrypt the key ring, so it cannot read or write secrets. Nothing was changed. Use another node, or give this one its key."},
}

// Of gives the row of a kind; of an unknown one that of Internal.
func Of(kind fault.Kind) Row {
	if int(kind) < len(table) {
		return table[kind]
	}
	return table[fault.Internal]
}

// Code gives the gRPC code of a kind.
func Code(kind fault.Kind) codes.Code { return Of(kind).Code }

// HTTP gives the HTTP status of a kind.
func HTTP(kind fault.Kind) int { return Of(kind).HTTP }

// ExitCode gives the exit code of the command line for a kind.
func ExitCode(kind fault.Kind) int { return Of(kind).Exit }

// foreign maps the codes of errors that carry no kind: those made by gRPC itself or by another server.
var foreign = map[codes.Code]fault.Kind{
	codes.Canceled:           fault.Canceled,
	codes.Unknown:            fault.Internal,
	codes.InvalidArgument:    fault.Invalid,
	codes.DeadlineExceeded:   fault.Deadline,
	codes.NotFound:           fault.NotFound,
	codes.AlreadyExists:      fault.Exists,
	codes.PermissionDenied:   fault.Denied,
	codes.ResourceExhausted:  fault.Busy,
	codes.FailedPrecondition: fault.Conflict,
	codes.Aborted:            fault.Conflict,
	codes.OutOfRange:         fault.Invalid,
	codes.Unimplemented:      fault.Unsupported,
	codes.Internal:           fault.Internal,
	codes.Unavailable:        fault.Unavailable,
	codes.DataLoss:           fault.Corrupt,
	codes.Unauthenticated:    fault.Unauthenticated,
}
