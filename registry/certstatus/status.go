// Package certstatus assesses the stored certificates of gateways, so that the CLI, the metrics and
// `doctor` agree on which need attention. It keeps no state, and is safe for concurrent use.
package certstatus

import (
	"crypto/x509"
	"encoding/pem"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/acmespec"
)

// Validity says whether clients accept the dates of a certificate.
type Validity string

// The validities.
const (
	Valid     Validity = "valid"
	Expiring  Validity = "expiring"
	Expired   Validity = "expired"
	NotIssued Validity = "not-issued"
)

const maxNotice, noticeShare = 14 * 24 * time.Hour, 5

// ValidityOf assesses a certificate. It is expiring in the last fifth of its lifetime, but for at most
// 14 days, so a short-lived certificate that is renewed on time never is.
func ValidityOf(c *pb.TLSCertificate, now time.Time) Validity {
	switch left := c.GetExpires().AsTime().Sub(now); {
	case c.GetExpires() == nil:
		return NotIssued
	case left <= 0:
		return Expired
	case left < maxNotice && left < notice(c):
		return Expiring
	default:
		return Valid
	}
}

// ValidityOfLeaf is ValidityOf for a parsed certificate.
func ValidityOfLeaf(leaf *x509.Certificate, now time.Time) Validity {
	switch left := leaf.NotAfter.Sub(now); {
	case left <= 0:
		return Expired
	case left < min(maxNotice, leaf.NotAfter.Sub(leaf.NotBefore)/noticeShare):
		return Expiring
	}
	return Valid
}

func notice(c *pb.TLSCertificate) time.Duration {
	if block, _ := pem.Decode([]byte(c.GetChain())); block != nil {
		if leaf, err := x509.ParseCertificate(block.Bytes); err == nil {
			return leaf.NotAfter.Sub(leaf.NotBefore) / noticeShare
		}
	}
	return maxNotice
}

// Overdue reports whether the renewal of a certificate should have started, as happens while the leader is sealed or paused.
func Overdue(c *pb.TLSCertificate, now time.Time) bool {
	return c.GetStatus().GetState() == pb.ACMEState_ACME_STATE_ISSUED && now.Sub(c.GetStatus().GetRenewAt().AsTime()) > time.Minute
}

// failing reports whether a certificate with ACME waits for an order to start, is overdue, or its last
// order failed. It stays true during a retry.
func failing(c *pb.TLSCertificate, now time.Time) bool {
	waits := !acmespec.Issued(c) && c.GetStatus().GetState() != pb.ACMEState_ACME_STATE_ORDERING
	return c.GetAcme() != nil && (c.GetStatus().GetLastError() != "" || waits || Overdue(c, now))
}
