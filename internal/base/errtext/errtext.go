// Package errtext words an error for the person who runs the program. Unlike the text that a server sends, it includes
// local causes, such as the reason why a file cannot be opened. It is safe for concurrent use.
package errtext

import (
	"context"
	"errors"
	"strings"

	grpcstatus "google.golang.org/grpc/status"

	"supercluster/internal/base/fault"
)

// Of formats an error for the user. It omits the cause of an error from a server, which
// repeats the message in the words of gRPC.
func Of(err error) string {
	e, ok := fault.As(err)
	switch {
	case !ok && errors.Is(err, context.Canceled):
		return "interrupted"
	case !ok && errors.Is(err, context.DeadlineExceeded):
		return "timed out"
	case !ok:
		return err.Error()
	}
	before, _, _ := strings.Cut(err.Error(), e.Error())
	text := before + e.Text()
	if _, overWire := grpcstatus.FromError(e.Err); e.Err != nil && !overWire {
		text += ": " + e.Err.Error()
	}
	return text
}
