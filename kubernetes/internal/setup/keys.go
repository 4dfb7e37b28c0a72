package setup

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"regexp"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/internal/base/fault"
	"supercluster/secrets/ca"
	"supercluster/secrets/envelope"
	"supercluster/secrets/tlsfiles"
)

const keyFile = "secrets.key"

// createKeys creates the missing ones of the CA, the secrets key and the identity. If one must not be created, none is.
func (j *job) createKeys(ctx context.Context) error {
	missing := map[string]files{}
	for _, key := range []struct {
		secret   string
		generate func() (files, error)
	}{{j.keySecret, newKey}, {j.identitySecret, j.newIdentity}, {j.caSecret, j.newCA}} {
		if key.secret == "" {
			continue
		}
		_, found, err := j.find(ctx, key.secret)
		if err != nil {
			return err
		}
		if found {
			continue
		}
		if err := j.checkUnused(ctx, key.secret); err != nil {
			return err
		}
		if missing[key.secret], err = key.generate(); err != nil {
			return err
		}
	}
	for name, data := range missing {
		if err := j.create(ctx, name, data); err != nil {
			return err
		}
	}
	return nil
}

// checkUnused fails if something may depend on the former content of a missing Secret.
func (j *job) checkUnused(ctx context.Context, secret string) error {
	refuse := func(dependent string) error {
		return fault.New(fault.Invalid, "Secret %s is missing, and a new one would not match %s", secret, dependent).
			WithHint("restore the Secret, or name your own in tlsSecret, keySecret and federation.identitySecret; see %s", guide)
	}
	switch data, err := j.existingData(ctx); {
	case err != nil:
		return err
	case data != "":
		return refuse("the existing volume " + data)
	case j.restore && secret != j.caSecret:
		return refuse("the backup")
	}
	// Certificates are written after the keys, so each one proves that the keys have existed.
	for _, c := range j.certificates {
		if _, found, err := j.find(ctx, c.secret); err != nil {
			return err
		} else if found {
			return refuse("the certificate in Secret " + c.secret)
		}
	}
	return nil
}

// existingData returns the name of a volume claim of the release, or "" if it has none.
func (j *job) existingData(ctx context.Context) (string, error) {
	// Claims that were restored from snapshots may have no labels.
	var claims corev1.PersistentVolumeClaimList
	if err := j.cluster.List(ctx, &claims, client.InNamespace(j.namespace)); err != nil {
		return "", fault.Wrap(fault.Unavailable, err, "cannot list the volume claims")
	}
	own := regexp.MustCompile(`^data-` + regexp.QuoteMeta(j.release) + `(-replica)?-\d+$`)
	for _, claim := range claims.Items {
		if own.MatchString(claim.Name) {
			return claim.Name, nil
		}
	}
	return "", nil
}

// checkDroppedKey fails if the release is about to stop using a key that was generated for it.
func (j *job) checkDroppedKey(ctx context.Context) error {
	if j.droppedKey == "" {
		return nil
	}
	secret, _, err := j.find(ctx, j.droppedKey)
	if err != nil || secret.Labels[managerLabel] != manager {
		return err
	}
	return fault.New(fault.Invalid, "the servers would lose their generated key").
		WithHint("set keySecret=%s, or delete that Secret if the region no longer needs it", j.droppedKey)
}

func newKey() (files, error) {
	return files{keyFile: envelope.NewKey(func() (b [16]byte) {
		_, _ = rand.Read(b[:]) // it never fails
		return b
	})}, nil
}

func (j *job) newCA() (files, error) {
	pair, err := tlsfiles.NewAuthority(10*year, j.now)
	return files{corev1.TLSCertKey: pair.Cert, corev1.TLSPrivateKeyKey: pair.Key}, err
}

func (j *job) newIdentity() (files, error) {
	return inDirectory(nil, func(dir string) (files, error) {
		_, err := ca.Init(dir, ca.Options{Name: j.region, Now: j.now})
		if err != nil {
			return nil, err
		}
		data := files{}
		for _, name := range []string{ca.RegionFile, ca.FeedKeyFile, ca.CAKeyFile, ca.CACertFile} {
			if data[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
				return nil, err
			}
		}
		return data, nil
	})
}

func (j *job) checkKey(ctx context.Context) error {
	if j.keySecret == "" {
		return nil
	}
	data, err := j.read(ctx, j.keySecret)
	if err != nil {
		return err
	}
	if _, err := envelope.Parse(data[keyFile]); err != nil {
		return fault.Wrap(fault.Invalid, err, "Secret %s has no valid %s", j.keySecret, keyFile)
	}
	return nil
}

func (j *job) checkIdentity(ctx context.Context) error {
	if j.identitySecret == "" {
		return nil
	}
	data, err := j.read(ctx, j.identitySecret)
	if err != nil {
		return err
	}
	id, err := inDirectory(data, func(dir string) (*ca.Identity, error) { return ca.Load(ca.In(dir), j.now) })
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "Secret %s has no valid region identity", j.identitySecret)
	}
	// A region that has data may have been renamed, which only its servers can tell.
	if id.Name != j.region && !j.renew && !j.restore {
		if data, err := j.existingData(ctx); err != nil {
			return err
		} else if data == "" {
			return fault.New(fault.Invalid, "Secret %s is the identity of region %s, not of %s", j.identitySecret, id.Name, j.region).
				WithHint("to create another region, delete the Secrets of the former one; see %s", guide)
		}
	}
	return j.checkExpiry(j.identitySecret, id.Root)
}
