package core

import (
	"context"
	"math/rand/v2"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

// A write of the settings of a secret copies its status, so it conflicts with every write of a value.
// These bound its retries, and the random pause between them.
const (
	secretAttempts   = 100
	secretRetryPause = 5 * time.Millisecond
)

// followsStored reports whether a write is built from the stored record, and fails if that has changed. A secret and a certificate
// with ACME settings copy its status, which the region also writes. Other items must keep its protections.
func followsStored(x registry.Item) bool {
	certificate, _ := x.Message.(*pb.TLSCertificate)
	return x.Kind == record.KindSecret || certificate.GetAcme() != nil || registry.OmitsProtection(x.Message)
}

// outlastValues repeats such a write while one of its comparisons fails.
func (w *Writes) outlastValues(ctx context.Context, write func() (record.Result, error)) (record.Result, error) {
	for attempt := 1; ; attempt++ {
		res, err := write()
		if res.Txn == nil || res.Txn.Succeeded {
			return res, err
		}
		if attempt == secretAttempts || !lifecycle.Sleep(ctx, rand.N(secretRetryPause)) {
			return res, fault.Wrap(fault.Busy, err, "too many concurrent writes to the same resource").WithHint("nothing was changed; retry later")
		}
		if err := w.cfg.Views.Wait(ctx, record.Positions{Data: res.Revision}); err != nil {
			return res, err
		}
	}
}
