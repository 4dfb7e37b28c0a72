package acme

import (
	"context"
	"crypto/x509"
	"hash/crc32"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/registry/acmespec"
)

// The intervals between requests for renewal information (RFC 9773).
const (
	minCheckInterval     = 5 * time.Second
	defaultCheckInterval = 6 * time.Hour
	maxCheckInterval     = 24 * time.Hour
	failedCheckInterval  = time.Hour
)

// checkRenewal moves the renewal into the window that the CA suggests now. If there is none, the stored time applies.
func (a *attempt) checkRenewal(ctx context.Context) error {
	a.task.nextCheck = time.Now().Add(failedCheckInterval)
	leaf, err := leafOf(a.Certificate)
	if err == nil {
		err = a.connect(ctx)
	}
	var info acme.RenewalInfo
	if err == nil && a.hasARI {
		info, err = a.client.GetRenewalInfo(ctx, leaf)
	}
	if err != nil {
		a.log().Info("cannot get renewal information; the planned renewal is unchanged", "error", describe(err))
		return nil
	}
	renewAt, nextCheck := schedule(leaf, &info, time.Now())
	err = a.update(ctx, "the CA moved the renewal", func(s acmespec.State) { s.Certificate.Status.RenewAt = timestamppb.New(renewAt) })
	if err == nil {
		a.task.nextCheck = nextCheck
	}
	return err
}

// schedule returns when to renew a certificate, and when to ask the CA again. info may be nil. The position in the
// window follows from the certificate, so every leader chooses the same time.
func schedule(leaf *x509.Certificate, info *acme.RenewalInfo, now time.Time) (renewAt, nextCheck time.Time) {
	lifetime, interval := leaf.NotAfter.Sub(leaf.NotBefore), defaultCheckInterval
	if info == nil || !info.HasWindow() {
		return leaf.NotAfter.Add(-lifetime / 3), now.Add(interval)
	}
	if info.RetryAfter != nil {
		interval = min(max(info.RetryAfter.Sub(now), minCheckInterval), maxCheckInterval)
	}
	const positions = 1 << 16
	window := info.SuggestedWindow
	suggested := window.Start.Add(window.End.Sub(window.Start) / positions * time.Duration(crc32.ChecksumIEEE(leaf.Raw)%positions))
	// Keep time for retries, and for the proxies to receive the result. The alert on expiry starts with the last fifth.
	margin := max(lifetime/4, min(lifetime/3, time.Hour))
	return leaf.NotAfter.Add(-min(max(leaf.NotAfter.Sub(suggested), margin), lifetime)), now.Add(interval)
}

// firstSchedule is schedule for a new certificate. It prevents a loop of orders if that is due immediately.
func firstSchedule(leaf *x509.Certificate, info *acme.RenewalInfo, now time.Time) (renewAt, nextCheck time.Time) {
	earliest := now.Add(max(min(leaf.NotAfter.Sub(now)/3, maxCheckInterval), minCheckInterval))
	if renewAt, nextCheck = schedule(leaf, info, now); renewAt.Before(earliest) {
		return earliest, earliest
	}
	return renewAt, nextCheck
}
