package xds

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"supercluster/internal/base/fault"
)

// toStatus converts an error to a gRPC status. Clients of these streams evaluate only the code, so this table is
// separate from that of the API.
func toStatus(err error) error {
	if err == nil {
		return nil
	}
	f, ok := fault.As(err)
	if !ok {
		if errors.Is(err, context.Canceled) {
			return status.Error(codes.Canceled, "the stream was canceled")
		}
		return err // already a gRPC status
	}
	return status.Error(codeOf(f.Kind), f.Text())
}

func codeOf(k fault.Kind) codes.Code {
	switch k {
	case fault.Invalid:
		return codes.InvalidArgument
	case fault.Denied:
		return codes.PermissionDenied
	case fault.Unauthenticated:
		return codes.Unauthenticated
	case fault.Unavailable:
		return codes.Unavailable
	case fault.Busy, fault.Exhausted, fault.TooLarge:
		return codes.ResourceExhausted
	case fault.Deadline, fault.SlowConsumer:
		return codes.DeadlineExceeded
	case fault.Unsupported:
		return codes.Unimplemented
	case fault.Canceled:
		return codes.Canceled
	default:
		return codes.Internal
	}
}
