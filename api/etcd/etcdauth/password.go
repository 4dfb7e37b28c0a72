package etcdauth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"sync"
	"time"

	"golang.org/x/crypto/bcrypt"

	"supercluster/api/authn"
	"supercluster/internal/base/fault"
)

// maxCost bounds the cost of a hash. Unlike that of a consumer, it is computed by the servers, and at every login.
const maxCost = 12

// maxPassword is the number of bytes that bcrypt takes into account.
const maxPassword = 72

// decoy is compared with the password of a user that does not exist, so that both take the same time.
var decoy = sync.OnceValue(func() []byte {
	hash, _ := bcrypt.GenerateFromPassword([]byte(rand.Text()), bcrypt.DefaultCost) // fails only for a long password
	return hash
})

var errTooManyFailures = fault.New(fault.Busy, "too many failed logins for this user from this address").WithRetryAfter(time.Second)

// verify checks the password of an account, which is nil if the user does not exist. Beyond the limit on
// failures it also rejects the right password, or else the limit would not slow down guessing.
func (a *Authenticator) verify(ctx context.Context, r *realm, name string, found *account, password string) error {
	key := limitKey{authn.Source(ctx), join(r.Name, name)}
	if a.logins.Exhausted(key) {
		a.cfg.Failures.Count(ctx, authn.ReasonLimited)
		return errTooManyFailures
	}
	mac := hmac.New(sha256.New, a.passwordKey)
	mac.Write([]byte(password))
	sum := [sha256.Size]byte(mac.Sum(nil))
	if found.knows(sum) { // the Go client logs in for each stream
		return nil
	}
	queue := "" // invented names must not get queues of their own
	if r.Exists() {
		queue = r.Name.Tenant
	}
	err := a.hash(ctx, queue, func() error {
		switch {
		case a.logins.Exhausted(key):
			return errTooManyFailures
		case found.knows(sum):
			return nil
		case found == nil || len(found.Hash) == 0:
			_ = bcrypt.CompareHashAndPassword(decoy(), []byte(password))
		case bcrypt.CompareHashAndPassword(found.Hash, []byte(password)) == nil && len(password) <= maxPassword:
			found.password.Store(&sum)
			return nil
		}
		return errLoginFailed
	})
	if err != nil { // an attempt that gives up waiting has also learned that its password is not the known one
		a.logins.Allow(key)
		a.cfg.Failures.Count(ctx, authn.ReasonPassword)
	}
	return err
}

func (a *account) knows(sum [sha256.Size]byte) bool {
	if a == nil {
		return false
	}
	known := a.password.Load()
	return known != nil && hmac.Equal(known[:], sum[:])
}

// hash runs work when a processor is free for it.
func (a *Authenticator) hash(ctx context.Context, tenant string, work func() error) error {
	err := a.hashing.With(ctx, tenant, work)
	if fault.Is(err, fault.Exhausted) {
		return fault.Wrap(fault.Busy, err, "too many passwords are waiting to be checked").WithRetryAfter(time.Second)
	}
	return err
}

// newHash returns the stored form of a new password, which is given either in plain text or as a hash.
func (a *Authenticator) newHash(ctx context.Context, tenant, password, hashed string) (hash []byte, err error) {
	switch {
	case password != "" && hashed != "":
		return nil, fault.New(fault.Invalid, "specify either a password or a hashed password")
	case hashed != "":
		hash, err = base64.StdEncoding.DecodeString(hashed)
		if cost, costErr := bcrypt.Cost(hash); err != nil || costErr != nil || len(hash) > 60 || cost > maxCost {
			return nil, fault.New(fault.Invalid, "a hashed password must be a bcrypt hash in base64, with a cost of at most %d", maxCost)
		}
		return hash, nil
	case isNative(asToken(password)):
		return nil, fault.New(fault.Invalid, "a password must not look like an API token or a JWT, because those are accepted with any user name")
	case len(password) > maxPassword:
		return nil, fault.New(fault.Invalid, "a password must not exceed %d bytes", maxPassword)
	}
	err = a.hash(ctx, tenant, func() (err error) {
		hash, err = bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
		return err
	})
	return hash, err
}
