package link

import (
	"errors"
	"io"
	"net"
	"syscall"

	"github.com/quic-go/quic-go"

	"supercluster/internal/base/fault"
)

// codeBase is added to the fault's kind to make the QUIC error code with which a connection is closed.
const codeBase = 0x100

// codeDone is the error code of a connection that was closed without an error.
const codeDone quic.ApplicationErrorCode = 0

// maxReason limits the reason phrase of a closed connection, in bytes: it must fit into one packet.
const maxReason = 512

// closeCode converts the reason for closing a connection to a QUIC error code and a reason phrase.
func closeCode(reason error) (quic.ApplicationErrorCode, string) {
	if reason == nil {
		return codeDone, ""
	}
	f := asFault(reason)
	text := f.Text()
	return quic.ApplicationErrorCode(codeBase + int(f.Kind)), text[:min(len(text), maxReason)]
}

// asFault converts an error of QUIC, TLS or the network to a fault.
func asFault(err error) *fault.Error {
	if f, ok := fault.As(err); ok {
		return f
	}
	var (
		application *quic.ApplicationError
		transport   *quic.TransportError
		versions    *quic.VersionNegotiationError
		stream      *quic.StreamError
	)
	switch {
	case errors.As(err, &application):
		return applicationFault(application)
	case errors.As(err, &transport):
		return transportFault(transport)
	case errors.As(err, &versions):
		return fault.Wrap(fault.Unsupported, err, "the peer supports no common QUIC version")
	case errors.As(err, &stream):
		return fault.Wrap(fault.Unavailable, err, "the stream was closed")
	case errors.Is(err, io.EOF):
		return fault.Wrap(fault.Unavailable, err, "the peer closed the stream")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return fault.Wrap(fault.Unavailable, err, "the stream ended in the middle of a message")
	case fault.KindOf(err) != fault.Internal: // an error of package context
		return fault.Wrap(fault.KindOf(err), err, "stopped waiting for the peer")
	}
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		return fault.Wrap(fault.Unavailable, err, "the peer is not responding")
	}
	return fault.Wrap(fault.Unavailable, err, "lost the connection to the peer")
}

func applicationFault(err *quic.ApplicationError) *fault.Error {
	kind := fault.Unavailable
	if k := int64(err.ErrorCode) - codeBase; k >= 0 && k < int64(len(fault.Kinds())) {
		kind = fault.Kind(k)
	}
	switch { // the reason phrase has the full text of the cause, so err is not wrapped
	case err.ErrorMessage == "":
		return fault.New(kind, "the connection was closed")
	case err.Remote:
		return fault.New(kind, "the peer closed the connection: %s", err.ErrorMessage).WithReason(fault.ClosedByPeer, nil)
	default:
		return fault.New(kind, "%s", err.ErrorMessage)
	}
}

func transportFault(err *quic.TransportError) *fault.Error {
	switch {
	case err.ErrorCode == quic.ConnectionRefused:
		return fault.Wrap(fault.Busy, err, "the peer is not accepting more connections")
	case err.ErrorCode.IsCryptoError():
		return fault.Wrap(fault.Unauthenticated, err, "TLS handshake failed").
			WithHint("each region requires the other region's CA certificates and a valid certificate of its own")
	default:
		return fault.Wrap(fault.Unavailable, err, "lost the connection to the peer")
	}
}

// ResetByPeer reports whether an error means that the peer reset one stream. The connection is still usable.
func ResetByPeer(err error) bool {
	var stream *quic.StreamError
	return errors.As(err, &stream) && stream.Remote
}

// RejectedByPeer reports whether an error means that the other end aborted the TLS handshake.
func RejectedByPeer(err error) bool {
	var transport *quic.TransportError
	return errors.As(err, &transport) && transport.Remote && transport.ErrorCode.IsCryptoError()
}

// DeniedByPeer reports whether an error means that the other end does not accept this one, during the TLS handshake or
// after it. It is false if this end does not accept the other.
func DeniedByPeer(err error) bool {
	f, ok := fault.As(err)
	return RejectedByPeer(err) || ok && (f.Kind == fault.Denied || f.Kind == fault.Unauthenticated) && f.Reason == fault.ClosedByPeer
}

// TooOld reports whether an error means that this end refuses the peer because of its release.
func TooOld(err error) bool { return fault.ReasonOf(err) == fault.PeerTooOld }

// ListenFault explains why a UDP port could not be opened.
func ListenFault(address string, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fault.Wrap(fault.Unavailable, err, "federation port %s is in use", address).
			WithHint("stop the process that listens on the port, or change listen.federation")
	case errors.Is(err, syscall.EACCES):
		return fault.Wrap(fault.Denied, err, "not permitted to listen on %s", address)
	default:
		return fault.Wrap(fault.Invalid, err, "cannot listen on %s", address).WithHint("check listen.federation")
	}
}

// permanent reports whether an error needs an operator: dialing again soon would fail the same way.
func permanent(err error) bool {
	switch fault.KindOf(err) {
	case fault.Unsupported, fault.Denied, fault.Unauthenticated, fault.Invalid:
		return true
	default:
		return false
	}
}
