package client

import (
	"cmp"
	"strings"

	"google.golang.org/grpc/status"

	apistatus "supercluster/api/status"
	"supercluster/internal/base/fault"
)

// cannotEncode starts the message for a request that gRPC cannot encode. That error has the same code as a
// stream that is reset, but is permanent.
const cannotEncode = "grpc: error while marshaling: "

// Temporary reports whether an error of a [Client] may be caused by a server restart or a leader
// election. A long-running program should try again after such an error.
func Temporary(err error) bool {
	e, ok := fault.As(err)
	switch fault.KindOf(err) {
	case fault.Unavailable, fault.Busy, fault.SlowConsumer, fault.Deadline, fault.OutcomeUnknown:
		return true
	case fault.Unauthenticated: // a connection that breaks during the handshake looks like this
		return ok && !fromServer(e)
	case fault.Canceled, fault.Internal: // a stream that is reset
		if !ok || e.Err == nil {
			return false
		}
		_, overWire := status.FromError(e.Err)
		return overWire && (e.Kind == fault.Canceled || !fromServer(e))
	default:
		return false
	}
}

// convert turns a gRPC error of the server with the index at into a fault, and explains connection
// failures.
func (c *Client) convert(at int, err error, write bool) error {
	server, hints, secure := c.config.Servers[at], &c.config.Hints, c.config.TLS != nil
	anonymous := secure && c.config.Token == nil && len(c.config.TLS.Certificates) == 0 && c.config.TLS.GetClientCertificate == nil
	text, unsent := status.Convert(err).Message(), apistatus.Unsent(err)
	if write {
		err = apistatus.FromGRPCWrite(err)
	} else {
		err = apistatus.FromGRPC(err)
	}
	e, ok := fault.As(err)
	switch {
	case ok && e.Kind == fault.Unauthenticated && anonymous && (!fromServer(e) || e.Reason == fault.NoCredentials):
		return fault.New(fault.Unauthenticated, "%s requires a client certificate or a token", server).
			WithReason(fault.NoCredentials, nil).WithHint("%s", cmp.Or(hints.Credentials, hints.TLS))
	case !ok || fromServer(e):
		return err
	case strings.HasPrefix(text, cannotEncode) && strings.Contains(text, "invalid UTF-8"):
		return fault.New(fault.Invalid, "a name or other text in the request is not valid UTF-8")
	case strings.HasPrefix(text, cannotEncode):
		return fault.New(fault.Invalid, "cannot encode the request: %s", strings.TrimPrefix(text, cannotEncode))
	case e.Kind == fault.Unsupported && (strings.HasPrefix(text, "unknown service ") || strings.HasPrefix(text, "unknown method ")):
		return fault.New(fault.Unsupported, "%s runs an earlier version that does not support this command", server).
			WithHint("%s", hints.Unsupported)
	case !unsent && (e.Kind == fault.Deadline || e.Kind == fault.Canceled && strings.Contains(text, "RST_STREAM")):
		// The server resets the stream at the deadline, which may be before the local timer fires.
		return fault.Wrap(fault.Deadline, e.Err, "%s did not respond in time", server).WithHint("%s", hints.Timeout)
	case !unsent && e.Kind != fault.Unavailable && e.Kind != fault.OutcomeUnknown:
		return err
	case strings.Contains(text, "tls: ") || strings.Contains(text, "x509: "):
		_, why, found := strings.Cut(text, "handshake failed: ")
		if !found {
			why = text
		}
		return fault.New(fault.Unauthenticated, "TLS with %s failed: %s", server, strings.TrimSuffix(why, `"`)).
			WithReason(fault.TLSFailed, nil).WithHint("%s", hints.TLS)
	case strings.Contains(text, "dialing"):
		_, why, _ := strings.Cut(text, "dialing: ")
		return &fault.Error{Kind: fault.Unavailable, Message: "cannot reach " + server + ": " + strings.TrimSuffix(why, `"`), Hint: hints.Unreachable}
	case unsent && timedOut(text):
		return fault.New(fault.Unavailable, "%s is not responding; nothing was changed", server).WithHint("%s", hints.Unresponsive)
	case strings.Contains(text, "server preface") && !secure:
		return fault.New(fault.Unauthenticated, "%s does not accept plaintext gRPC", server).
			WithReason(fault.PlaintextRejected, nil).WithHint("%s", hints.Plaintext)
	case anonymous && !c.accepted.Load():
		// The server rejects the client after the handshake, so its alert may be lost in the close.
		return fault.New(fault.Unauthenticated, "TLS with %s failed: the server closed the connection", server).WithHint("%s", hints.TLS)
	}
	return err
}

// timedOut reports whether the text of a gRPC error describes a connection attempt that timed out.
// gRPC closes the connection in that case.
func timedOut(text string) bool {
	return strings.Contains(text, "use of closed network connection") || strings.Contains(text, "deadline exceeded")
}

// fromServer reports whether a server sent a fault, as opposed to the gRPC library or a proxy.
func fromServer(e *fault.Error) bool {
	st, ok := status.FromError(e.Err)
	return e.Err != nil && ok && len(st.Details()) > 0
}

// concise prepares an error for a program that prints it. The text of a server's status repeats the
// message, so only its code is shown.
func concise(err error) error {
	e, ok := fault.As(err)
	if !ok || !fromServer(e) {
		return err
	}
	short := *e
	short.Err = statusCode{status.Convert(e.Err)}
	return &short
}

// statusCode is a gRPC status error whose text is its code.
type statusCode struct{ status *status.Status }

func (s statusCode) Error() string { return "gRPC code " + s.status.Code().String() }

// GRPCStatus is the method that status.FromError looks for.
func (s statusCode) GRPCStatus() *status.Status { return s.status }
