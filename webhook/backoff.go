package webhook

import (
	"math/rand/v2"
	"net/http"
	"time"

	"supercluster/internal/base/retry"
)

const (
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 30 * time.Second
	// backlogSize is the number of waiting events and revisions above which a webhook has a backlog.
	backlogSize = 10
)

// backoff paces the attempts to send one message.
type backoff struct{ failures, pauses int }

// next returns how long to wait after a failure. With a backlog the first retry is immediate, unless
// the receiver asks for a pause: otherwise a receiver that fails every third request would be
// limited to 20 events per second, however fast it is.
func (b *backoff) next(res result, backlog bool) time.Duration {
	if b.failures++; b.failures == 1 && backlog && res.retryAfter == 0 && res.status != http.StatusTooManyRequests {
		return retryAtOnce
	}
	b.pauses++
	pause := retry.Pause(firstBackoff, maxBackoff, b.pauses)
	return min(max(pause+rand.N(pause/5), res.retryAfter), maxBackoff)
}
