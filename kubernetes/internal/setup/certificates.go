package setup

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"path/filepath"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"supercluster/internal/base/fault"
	"supercluster/secrets/tlsfiles"
)

// trustFile has the trusted CAs. In the Secret of the CA it is optional, and lists both CAs during a rotation.
const trustFile = "ca.crt"

// certificate is a certificate that the release needs.
type certificate struct {
	secret string
	names  []string
}

// issuer is the CA of the release.
type issuer struct {
	*tlsfiles.Authority
	cert    *x509.Certificate
	trusted []byte
}

func (j *job) issueAll(ctx context.Context) error {
	if j.caSecret == "" {
		return nil
	}
	data, err := j.read(ctx, j.caSecret)
	if err != nil {
		return err
	}
	by, err := loadIssuer(data, j.now)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "Secret %s has no valid CA", j.caSecret)
	}
	for _, c := range j.certificates {
		err = errors.Join(err, j.issue(ctx, by, c))
	}
	return errors.Join(err, j.checkExpiry(j.caSecret, by.cert))
}

func loadIssuer(data files, now time.Time) (by issuer, err error) {
	by.Authority, err = inDirectory(data, func(dir string) (*tlsfiles.Authority, error) {
		return tlsfiles.LoadAuthority(filepath.Join(dir, corev1.TLSCertKey), filepath.Join(dir, corev1.TLSPrivateKeyKey), now)
	})
	if err != nil {
		return by, err
	}
	own := bytes.TrimSpace(data[corev1.TLSCertKey])
	if by.trusted = data[trustFile]; !bytes.Contains(by.trusted, own) {
		by.trusted = slices.Concat(own, []byte("\n"), by.trusted)
	}
	by.cert, err = parsePair(data)
	return by, err
}

// parsePair returns the certificate of a TLS Secret, if it matches the key.
func parsePair(data files) (*x509.Certificate, error) {
	pair, err := tls.X509KeyPair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	return pair.Leaf, err
}

// issue writes a new certificate to its Secret, unless the one there is current.
func (j *job) issue(ctx context.Context, by issuer, c certificate) error {
	secret, found, err := j.find(ctx, c.secret)
	if err != nil {
		return err
	}
	next, err := by.Issue(c.names, j.lifetime, j.now)
	if err != nil {
		return err
	}
	data := files{corev1.TLSCertKey: next.Cert, corev1.TLSPrivateKeyKey: next.Key, trustFile: by.trusted}
	switch {
	case !found && j.renew:
		return fault.New(fault.Invalid, "Secret %s is missing", c.secret).WithHint("run `helm upgrade` to issue it again")
	case !found:
		return j.create(ctx, c.secret, data)
	case secret.Labels[managerLabel] != manager:
		return fault.New(fault.Invalid, "Secret %s was not created by the chart", c.secret).
			WithHint("set tlsSecret to use your own certificates, or delete the Secret")
	case by.isCurrent(secret.Data, next.Leaf, j.now):
		return nil
	case trusts(secret.Data, secret.Data, j.now) && (!trusts(secret.Data, data, j.now) || !trusts(data, secret.Data, j.now)):
		// Pods receive a changed Secret at different times.
		return fault.New(fault.Invalid, "the CA in Secret %s has changed, and the old and new certificates of %s would reject each other", j.caSecret, c.secret).
			WithHint("undo the change, and follow the steps for replacing the CA in %s; if nothing uses %s yet, delete it instead", guide, c.secret)
	}
	secret.Data = data
	if err := j.cluster.Update(ctx, secret); err != nil {
		return fault.Wrap(fault.Unavailable, err, "cannot update Secret %s", c.secret)
	}
	j.report("renewed Secret %s until %s", c.secret, next.Leaf.NotAfter.Format(time.DateOnly))
	return nil
}

// isCurrent reports whether data has the names and the CAs of next, and between half and all of its lifetime left.
func (by issuer) isCurrent(data files, next *x509.Certificate, now time.Time) bool {
	const clockSkew = time.Hour
	old, err := parsePair(data)
	if err != nil || old.CheckSignatureFrom(by.cert) != nil || !bytes.Equal(data[trustFile], by.trusted) {
		return false
	}
	left, full := old.NotAfter.Sub(now), next.NotAfter.Sub(now)
	return left > full/2 && left < full+clockSkew && slices.Equal(tlsfiles.Names(old), tlsfiles.Names(next))
}

// trusts reports whether the CAs of one TLS Secret accept the certificate of another.
func trusts(own, other files, now time.Time) bool {
	leaf, err := parsePair(other)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(own[trustFile]) {
		return false
	}
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now})
	return err == nil
}
