package etcd

import (
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"supercluster/api/keyspace"
	"supercluster/api/status"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
)

// exact is the cause of a fault that clients must receive as one of etcd's own errors.
type exact struct{ error }

// Reject returns a fault, for logs, metrics and the audit log, that ToGRPC converts to one of the errors in
// package rpctypes.
func Reject(kind fault.Kind, etcdError error) error {
	return fault.Wrap(kind, exact{etcdError}, "%s", grpcstatus.Convert(etcdError).Message())
}

var byCause = []struct{ cause, etcd error }{
	{keyspace.ErrNoLease, rpctypes.ErrGRPCLeaseNotFound},
	{keyspace.ErrLeaseExists, rpctypes.ErrGRPCLeaseExist},
	{keyspace.ErrNoKey, rpctypes.ErrGRPCKeyNotFound},
	{keyspace.ErrDuplicateKey, rpctypes.ErrGRPCDuplicateKey},
	{keyspace.ErrNoSpace, rpctypes.ErrGRPCNoSpace},
}

var byKind = map[fault.Kind]error{
	fault.Unauthenticated: rpctypes.ErrGRPCInvalidAuthToken,
	fault.Denied:          rpctypes.ErrGRPCPermissionDenied,
	fault.Compacted:       rpctypes.ErrGRPCCompacted,
	fault.FutureRevision:  rpctypes.ErrGRPCFutureRev,
	fault.TooLarge:        rpctypes.ErrGRPCRequestTooLarge,
	fault.Busy:            rpctypes.ErrGRPCRequestTooManyRequests,
	fault.Unavailable:     rpctypes.ErrGRPCNoLeader,
	fault.OutcomeUnknown:  rpctypes.ErrGRPCTimeout,
	fault.Deadline:        rpctypes.ErrGRPCTimeout,
	fault.Canceled:        rpctypes.ErrGRPCCanceled,
}

// tooMany reports whether an error is about a limit that etcd does not have, and that the text "request is
// too large" would hide.
func tooMany(err error) bool {
	return errors.Is(err, keyspace.ErrTooMany) && fault.Is(err, fault.TooLarge)
}

// StreamToGRPC is ToGRPC for the end of a stream. Clients give up a watch or a keep-alive on the text "no
// leader", so only streams that require a leader get it. On any other text with its code, they resume.
// They also give up on the code of "too many requests", so a rate limit has the code Unavailable too.
func StreamToGRPC(err error) error {
	kind := status.Public(err).Kind
	if _, decided := errors.AsType[exact](err); !decided && (kind == fault.Unavailable || kind == fault.Busy) {
		return grpcstatus.Error(codes.Unavailable, status.Public(err).Text())
	}
	return ToGRPC(err)
}

// ToGRPC converts an error to the one that etcd returns in the same situation, because clients compare the
// text. An error that etcd does not have keeps its own code and message.
func ToGRPC(err error) error {
	if e, ok := errors.AsType[exact](err); ok {
		return e.error
	}
	for _, row := range byCause {
		if errors.Is(err, row.cause) {
			return row.etcd
		}
	}
	// A refusal has the code of "no leader" too, but its text says where the data is.
	if etcdError, ok := byKind[status.Public(err).Kind]; ok && !tooMany(err) && !failover.Refused(err) {
		return etcdError
	}
	converted := grpcstatus.Convert(status.ToGRPC(err))
	if converted.Code() == codes.OK {
		return nil
	}
	return grpcstatus.Error(converted.Code(), converted.Message())
}
