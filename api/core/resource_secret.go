package core

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// A write of the settings of a secret copies its status, so it conflicts with every write of a value.
// These bound its retries, and the random pause between them.
const (
	secretAttempts   = 100
	secretRetryPause = 5 * time.Millisecond
)

// copiesStatus reports whether a write is that of a secret or of a certificate with ACME settings, whose status the region also writes.
func copiesStatus(kind record.Kind, m proto.Message) bool {
	certificate, _ := m.(*pb.TLSCertificate)
	return kind == record.KindSecret || certificate.GetAcme() != nil
}

// outlastValues repeats such a write while one of its comparisons fails.
func (w *Writes) outlastValues(ctx context.Context, write func() (record.Result, error)) (record.Result, error) {
	for attempt := 1; ; attempt++ {
		res, err := write()
		if res.Txn == nil || res.Txn.Succeeded {
			return res, err
		}
		if attempt == secretAttempts || !lifecycle.Sleep(ctx, rand.N(secretRetryPause)) {
			return res, fault.Wrap(fault.Busy, err, "too many concurrent writes to the same secret or certificate").WithHint("nothing was changed; retry later")
		}
		if err := w.cfg.Views.Wait(ctx, record.Positions{Data: res.Revision}); err != nil {
			return res, err
		}
	}
}
