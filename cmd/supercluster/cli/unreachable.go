package cli

import (
	"strings"

	"google.golang.org/grpc/status"

	apistatus "supercluster/api/status"
	"supercluster/internal/fault"
)

// explain rebuilds the fault of an error and says what to do about a connection that does not come about.
func (p *pool) explain(err error, write bool) error {
	server := p.servers[p.at]
	text := status.Convert(err).Message()
	unsent := apistatus.Unsent(err)
	if write {
		err = apistatus.FromGRPCWrite(err)
	} else {
		err = apistatus.FromGRPC(err)
	}
	e, ok := fault.As(err)
	if ok && e.Kind == fault.Unauthenticated && p.secure && !p.certificate {
		return fault.New(fault.Unauthenticated, "%s requires a client certificate", server).WithHint(tlsHint)
	}
	if !ok || fromServer(e) {
		return err
	}
	switch {
	case e.Kind == fault.Unsupported && (strings.HasPrefix(text, "unknown service ") || strings.HasPrefix(text, "unknown method ")):
		return fault.New(fault.Unsupported, "%s runs an earlier version that does not support this command", server).
			WithHint("upgrade the server, or use a command that its version supports, such as `config get`")
	case !unsent && (e.Kind == fault.Deadline || e.Kind == fault.Canceled && strings.Contains(text, "RST_STREAM")):
		// At the deadline of a call the server resets its stream, which may arrive before this side's own clock is there.
		return fault.Wrap(fault.Deadline, e.Err, "%s did not respond in time", server).WithHint("increase --timeout")
	case !unsent && e.Kind != fault.Unavailable && e.Kind != fault.OutcomeUnknown:
		return err
	case strings.Contains(text, "tls: ") || strings.Contains(text, "x509: "):
		_, why, found := strings.Cut(text, "handshake failed: ")
		if !found {
			why = text
		}
		return fault.New(fault.Unauthenticated, "TLS with %s failed: %s", server, strings.TrimSuffix(why, `"`)).WithHint(tlsHint)
	case strings.Contains(text, "dialing"):
		_, why, _ := strings.Cut(text, "dialing: ")
		return &fault.Error{
			Kind: fault.Unavailable, Message: "cannot reach " + server + ": " + strings.TrimSuffix(why, `"`),
			Hint: "start a server with `supercluster dev`, or specify another with --server or SUPERCLUSTER_SERVER",
		}
	case unsent && silent(text):
		return fault.New(fault.Unavailable, "%s is not responding; nothing was changed", server).
			WithHint("check whether its process is hung or a firewall is dropping packets; --server accepts a comma-separated list of servers")
	case strings.Contains(text, "server preface") && !p.secure:
		return fault.New(fault.Unauthenticated, "%s does not accept plaintext gRPC", server).WithHint("if it requires TLS, %s", tlsHint)
	case p.secure && !p.certificate && !p.answered:
		// The server refuses after the handshake, so that its reason may or may not arrive before the end.
		return fault.New(fault.Unauthenticated, "TLS with %s failed: the server closed the connection", server).WithHint(tlsHint)
	}
	return err
}

// silent reports whether a connection was given up because nothing came: gRPC closes it when its time is over.
func silent(text string) bool {
	return strings.Contains(text, "use of closed network connection") || strings.Contains(text, "deadline exceeded")
}

// fromServer reports whether a fault was sent by one of our servers, with its kind.
func fromServer(e *fault.Error) bool {
	st, ok := status.FromError(e.Err)
	return e.Err != nil && ok && len(st.Details()) > 0
}
