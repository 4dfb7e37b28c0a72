package setup

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/internal/base/fault"
)

const (
	year = 365 * 24 * time.Hour
	// notice is how long before its expiry a CA is reported.
	notice = 180 * 24 * time.Hour
	guide  = "docs/kubernetes/install.md"
)

// job is one run of the command.
type job struct {
	cluster client.Client
	out     io.Writer
	now     time.Time

	namespace, release, region string
	// An empty name means that the release does not need the Secret.
	caSecret, keySecret, identitySecret string
	droppedKey                          string
	certificates                        []certificate
	lifetime                            time.Duration
	restore, renew                      bool
}

func (j *job) run(ctx context.Context) error {
	if !j.renew {
		if err := j.checkDroppedKey(ctx); err != nil {
			return err
		}
		if err := j.createKeys(ctx); err != nil {
			return err
		}
	}
	// A problem with another Secret must not let the certificates expire.
	return errors.Join(j.issueAll(ctx), j.checkKey(ctx), j.checkIdentity(ctx))
}

// checkExpiry fails a renewal if the CA expires soon. Otherwise it only warns, so that upgrades remain possible.
func (j *job) checkExpiry(secret string, ca *x509.Certificate) error {
	if ca.NotAfter.Sub(j.now) > notice {
		return nil
	}
	err := fault.New(fault.Invalid, "the CA in Secret %s expires on %s", secret, ca.NotAfter.Format(time.DateOnly))
	if j.renew {
		return err.WithHint("replace it; see %s", guide)
	}
	j.report("warning: %v", err)
	return nil
}

func (j *job) report(format string, args ...any) {
	_, _ = fmt.Fprintf(j.out, format+"\n", args...) // the result does not depend on the log
}
