package limit

import (
	"strings"

	"supercluster/proxy/internal/message"
)

// maxEarlyBody is the largest body that is received before its request waits.
const maxEarlyBody = 64 << 10

// prepareToWait receives a small HTTP/1 body, because the end of a connection is visible only after all its data.
func prepareToWait(r *message.Request) {
	if r.Length > 0 && r.Length <= maxEarlyBody && strings.HasPrefix(r.Protocol, "HTTP/1") {
		_, _, _ = r.Peek(maxEarlyBody) // a failure aborts the request, which ends the wait
	}
}
