package status

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
)

// Domain is the domain of every ErrorInfo that this API sends.
const Domain = "supercluster"

// Keys of the metadata of an ErrorInfo.
const (
	metaRevision = "revision"
	metaHint     = "hint"
	metaReason   = "reason"
	// metaDetail precedes the name of each detail of the reason.
	metaDetail = "detail_"
)

// Public gives the fault that may leave the process for any error: its own, or one that names no cause.
func Public(err error) *fault.Error {
	if e, ok := fault.As(err); ok {
		return e
	}
	// The status of a foreign service (health, reflection) was made to be sent.
	var foreign interface{ GRPCStatus() *grpcstatus.Status }
	if errors.As(err, &foreign) {
		return &fault.Error{Kind: foreignKind(foreign.GRPCStatus()), Message: foreign.GRPCStatus().Message()}
	}
	switch kind := fault.KindOf(err); kind {
	case fault.Canceled:
		return fault.New(kind, "the caller canceled the request")
	case fault.Deadline:
		return fault.New(kind, "the request timed out")
	default:
		return fault.New(fault.Internal, "internal error").WithHint("search the server log for the request ID to find the cause")
	}
}

// ToGRPC turns an error into a gRPC status error with its kind, field, hint, revision and time to wait as details.
// Nil stays nil; a status that has this API's details already is kept.
func ToGRPC(err error) error { return ToGRPCWithID(err, "") }

// ToGRPCWithID is ToGRPC with the id of the request among the details.
func ToGRPCWithID(err error, requestID string) error {
	if err == nil {
		return nil
	}
	if st, ok := grpcstatus.FromError(err); ok && infoOf(st) != nil {
		return err
	}
	e := printable(Public(err))
	st := grpcstatus.New(Code(e.Kind), e.Text())
	if withDetails, derr := st.WithDetails(details(e, requestID)...); derr == nil {
		st = withDetails
	}
	return st.Err()
}

// printable returns the error without any token that it quotes from a request, and in valid UTF-8,
// without which all its details would be lost.
func printable(e *fault.Error) *fault.Error {
	clean := *e
	for _, text := range []*string{&clean.Message, &clean.Field, &clean.Hint} {
		*text = strings.ToValidUTF8(redact.All(*text), "\ufffd")
	}
	clean.Details = maps.Clone(e.Details)
	for name, value := range clean.Details {
		clean.Details[name] = strings.ToValidUTF8(redact.All(value), "\ufffd")
	}
	return &clean
}

func details(e *fault.Error, requestID string) []protoadapt.MessageV1 {
	info := &errdetails.ErrorInfo{Reason: e.Kind.String(), Domain: Domain, Metadata: map[string]string{}}
	if e.Reason != "" {
		info.Metadata[metaReason] = string(e.Reason)
	}
	for name, value := range e.Details {
		info.Metadata[metaDetail+name] = value
	}
	if e.Revision != 0 {
		info.Metadata[metaRevision] = strconv.FormatUint(e.Revision, 10)
	}
	if e.Hint != "" {
		info.Metadata[metaHint] = e.Hint
	}
	all := []protoadapt.MessageV1{info}
	if e.Field != "" {
		all = append(all, &errdetails.BadRequest{FieldViolations: []*errdetails.BadRequest_FieldViolation{
			{Field: e.Field, Description: e.Message},
		}})
	}
	if e.RetryAfter > 0 {
		all = append(all, &errdetails.RetryInfo{RetryDelay: durationpb.New(e.RetryAfter)})
	}
	if requestID != "" {
		all = append(all, &errdetails.RequestInfo{RequestId: requestID})
	}
	return all
}

// FromGRPC rebuilds the fault that a server sent. The error stays the cause, so its code and details can be read.
// An error without this API's details gets the kind that its code suggests.
func FromGRPC(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := fault.As(err); ok {
		return err
	}
	st, ok := grpcstatus.FromError(err)
	if !ok {
		if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			return Public(err)
		}
		return fault.Wrap(fault.Internal, err, "the call failed")
	}
	info := infoOf(st)
	if info == nil {
		return fault.Received(&fault.Error{Kind: foreignKind(st), Message: foreignText(st), Err: err})
	}
	return fault.Received(rebuild(st, info, err))
}

// FromGRPCWrite is FromGRPC for the answer of a write: where the answer was lost on the way, the outcome is unknown.
func FromGRPCWrite(err error) error {
	st, ok := grpcstatus.FromError(err)
	if err == nil || !ok || infoOf(st) != nil {
		return FromGRPC(err)
	}
	lost := st.Code() == codes.DeadlineExceeded || st.Code() == codes.Canceled || st.Code() == codes.Unavailable
	if !lost || Unsent(err) {
		return FromGRPC(err)
	}
	return fault.Wrap(fault.OutcomeUnknown, err, "the response was lost: the write may or may not have been applied").
		WithHint("retry with the same request ID, or read the record to check")
}

// unsent are parts of what gRPC says of a call that found no connection: it sends none before the server has answered the preface.
var unsent = []string{
	"dialing", "authentication handshake failed", "client preface", "server preface", "initial http2 frame from server", "latest balancer error",
	"waiting for connections to become ready",
}

// Unsent reports whether a call failed before it was sent, so that nothing was done.
func Unsent(err error) bool {
	st, ok := grpcstatus.FromError(err)
	return err != nil && ok && infoOf(st) == nil &&
		slices.ContainsFunc(unsent, func(part string) bool { return strings.Contains(st.Message(), part) })
}

// RequestID gives the request id that a server put into an error; empty when there is none.
func RequestID(err error) string {
	if st, ok := grpcstatus.FromError(err); ok {
		for _, d := range st.Details() {
			if info, ok := d.(*errdetails.RequestInfo); ok {
				return info.GetRequestId()
			}
		}
	}
	return ""
}

func infoOf(st *grpcstatus.Status) *errdetails.ErrorInfo {
	if len(st.Proto().GetDetails()) == 0 {
		return nil
	}
	for _, d := range st.Details() {
		if info, ok := d.(*errdetails.ErrorInfo); ok && info.GetDomain() == Domain {
			return info
		}
	}
	return nil
}

func rebuild(st *grpcstatus.Status, info *errdetails.ErrorInfo, cause error) *fault.Error {
	e := &fault.Error{Message: st.Message(), Hint: info.GetMetadata()[metaHint], Err: cause}
	e.Reason = fault.Reason(info.GetMetadata()[metaReason])
	for key, value := range info.GetMetadata() {
		name, ok := strings.CutPrefix(key, metaDetail)
		if !ok {
			continue
		}
		if e.Details == nil {
			e.Details = fault.Details{}
		}
		e.Details[name] = value
	}
	if kind, ok := fault.KindNamed(info.GetReason()); ok {
		e.Kind = kind
	} else {
		e.Kind = foreignKind(st) // a newer server's kind
	}
	if text := info.GetMetadata()[metaRevision]; text != "" {
		e.Revision, _ = strconv.ParseUint(text, 10, 64)
	}
	for _, d := range st.Details() {
		switch d := d.(type) {
		case *errdetails.BadRequest:
			if v := d.GetFieldViolations(); len(v) > 0 {
				e.Field = v[0].GetField()
			}
		case *errdetails.RetryInfo:
			e.RetryAfter = d.GetRetryDelay().AsDuration()
		}
	}
	// The status text is Text(): field and hint around the message.
	if e.Field != "" {
		e.Message = strings.TrimPrefix(e.Message, e.Field+": ")
	}
	if e.Hint != "" {
		e.Message = strings.TrimSuffix(e.Message, " ("+e.Hint+")")
	}
	return e
}

// foreignText is the message of a status that carries no kind. Of what is too large to be taken off the wire, gRPC says two numbers.
func foreignText(st *grpcstatus.Status) string {
	_, numbers, found := strings.Cut(st.Message(), "larger than max (")
	var size, limit int
	if _, err := fmt.Sscanf(numbers, "%d vs. %d)", &size, &limit); !found || err != nil {
		return st.Message()
	}
	return fault.Oversized("", "a message", size, limit).Message
}

// foreignKind finds the kind of a status that carries none.
func foreignKind(st *grpcstatus.Status) fault.Kind {
	if st.Code() == codes.ResourceExhausted && strings.Contains(st.Message(), "larger than max") {
		return fault.TooLarge
	}
	return foreign[st.Code()] // the zero kind is Internal
}
