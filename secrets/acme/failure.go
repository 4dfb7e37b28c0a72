package acme

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/mholt/acmez/v3/acme"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/registry/acmespec"
)

const (
	firstOutagePause, maxOutagePause = 5 * time.Second, time.Hour
	// With these, at most five validations fail in an hour, which is the limit of Let's Encrypt.
	firstRejectionPause, maxRejectionPause = 2 * time.Minute, 6 * time.Hour

	maxErrorText = 1024
)

// rejection is an error after which the order cannot succeed.
type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

func reject(format string, args ...any) error {
	return rejection{fault.New(fault.Invalid, format, args...)}
}

// isRejection distinguishes a final decision of the CA from an outage or a rate limit.
func isRejection(err error) bool {
	if errors.As(err, &rejection{}) {
		return true
	}
	p, ok := errors.AsType[acme.Problem](err)
	return ok && p.Status < http.StatusInternalServerError && !isRateLimit(err) && p.Type != acme.ProblemTypeBadNonce
}

// isAboutRequest reports whether another request might succeed at once. Some CAs report invalid input with status 500.
func isAboutRequest(err error) bool {
	p, _ := errors.AsType[acme.Problem](err)
	return isRejection(err) || p.Status == http.StatusInternalServerError
}

func isRateLimit(err error) bool {
	p, _ := errors.AsType[acme.Problem](err)
	return p.Status == http.StatusTooManyRequests || p.Type == acme.ProblemTypeRateLimited
}

// fail records a failed attempt and the time of the next one. It keeps the chain, and an order that can still succeed.
func (a *attempt) fail(ctx context.Context, cause error) error {
	now, text := time.Now(), describe(cause)
	next := now.Add(pauseAfter(cause, int(a.status().GetFailures())+1, a.Certificate.GetExpires().AsTime().Sub(now), a.transport.retryAfter))
	renewAt := a.status().GetRenewAt().AsTime()
	if renewAt.After(now) && renewAt.Before(next) && a.transport.retryAfter == 0 && a.retriesMissing() {
		next = renewAt // the missing hosts do not delay the renewal of the others
	}
	a.log().Warn("cannot obtain a certificate", "error", text, "next_attempt", next)
	err := a.update(ctx, "the order failed", func(s acmespec.State) {
		status := s.Certificate.GetStatus()
		status.State, status.LastError, status.Failures = pb.ACMEState_ACME_STATE_FAILED, text, status.GetFailures()+1
		status.LastAttempt, status.NextAttempt = timestamppb.New(now), timestamppb.New(next)
		if isRejection(cause) {
			status.Order, s.Secrets.OrderKey = "", ""
		}
	})
	if err != nil && !errors.Is(err, errChanged) {
		a.task.notBefore = next
	}
	return err
}

// pauseAfter returns the pause after a number of failures. valid is the remaining lifetime of the present
// certificate, and asked is the CA's Retry-After.
func pauseAfter(cause error, failures int, valid, asked time.Duration) time.Duration {
	first, limit, least := firstOutagePause, maxOutagePause, time.Second
	if isRejection(cause) || isRateLimit(cause) && asked == 0 {
		first, limit, least = firstRejectionPause, maxRejectionPause, 16*firstRejectionPause
	}
	if valid != 0 { // attempts are most frequent just before and after the expiry
		limit = min(limit, max(valid.Abs()/4, least))
	}
	return max(retry.Pause(first, limit, failures), asked)
}

// describe returns an error as one bounded line, since a part of it comes from the CA.
func describe(err error) string {
	text := err.Error()
	if e, ok := fault.As(err); ok {
		text = e.Text()
	} else if p, ok := errors.AsType[acme.Problem](err); ok {
		text = "the CA responded: " + problemText(p)
	} else if errors.Is(err, context.DeadlineExceeded) {
		text = "the CA did not complete the order in time"
	}
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text[:min(len(text), maxErrorText)])
}

func problemText(p acme.Problem) string {
	parts := []string{p.Detail}
	if p.Type != "" {
		parts[0] += " (" + strings.TrimPrefix(p.Type, acme.ProblemTypeNamespace) + ")"
	}
	for _, sub := range p.Subproblems {
		parts = append(parts, sub.Identifier.Value+": "+sub.Detail)
	}
	return strings.Join(parts, "; ")
}
