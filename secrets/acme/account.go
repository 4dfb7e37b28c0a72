package acme

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"

	"github.com/mholt/acmez/v3/acme"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/acmespec"
)

// signIn finds the account of the certificate at the CA, or registers one.
func (a *attempt) signIn(ctx context.Context) error {
	if a.status().GetAccount() == "" {
		a.tenant.accounts.Lock()
		defer a.tenant.accounts.Unlock()
	}
	err := a.findAccount(ctx, a.accountKey())
	if p, _ := errors.AsType[acme.Problem](err); p.Type == acme.ProblemTypeUnauthorized || a.account.Status == acme.StatusDeactivated {
		err = a.findAccount(ctx, "") // the key of a deactivated account cannot be used again
	}
	var contact []string
	if email := a.settings().GetEmail(); email != "" {
		contact = []string{"mailto:" + email}
	}
	switch {
	case isRejection(err):
		return a.register(ctx, contact)
	case err == nil && contact != nil && !slices.Equal(contact, a.account.Contact):
		if _, err := a.client.UpdateAccount(ctx, acme.Account{Contact: contact, Location: a.account.Location, PrivateKey: a.account.PrivateKey}); err != nil {
			a.log().Warn("cannot update the email address of an ACME account", "error", describe(err))
		}
	}
	return err
}

// accountKey returns the certificate's account key, or that of another certificate of the namespace with the
// same credentials. CAs limit new accounts, and some accept an external account only once. Automatic certificates
// have accounts of their own, because those hold the validations of hosts of other namespaces.
func (a *attempt) accountKey() string {
	if key := a.Secrets.GetAccountKey(); key != "" {
		return key
	}
	for key, c := range registry.ACMECertificates(a.cfg.Region.View()) {
		other := c.Message.GetAcme()
		if key.Tenant != a.key.Tenant || key.Namespace != a.key.Namespace || !acmespec.SameAccount(other, a.settings()) || other.GetEmail() != a.settings().GetEmail() {
			continue
		}
		unstarted := c.Message.GetStatus().GetState() == pb.ACMEState_ACME_STATE_PENDING && c.Message.GetStatus().GetAccount() == ""
		if automatic := c.Message.GetAutomatic(); automatic != a.Certificate.GetAutomatic() || automatic && unstarted {
			continue
		}
		s, err := registry.OpenACME(a.cfg.Key, c.Message)
		if err == nil && s.Secrets.GetAccountKey() != "" && s.Secrets.GetExternalAccount() == a.Secrets.GetExternalAccount() {
			return s.Secrets.GetAccountKey()
		}
	}
	return ""
}

// findAccount stores an account key, or a new one if it is empty, and looks up its account. It also stores the key
// for the order, so that a region that cannot write places none.
func (a *attempt) findAccount(ctx context.Context, key string) error {
	accountKey, err1 := keyOrNew(key)
	orderKey, err2 := keyOrNew(a.Secrets.GetOrderKey())
	signer, err3 := parseKey(accountKey)
	if err := cmp.Or(err1, err2, err3); err != nil {
		return err
	}
	err := a.update(ctx, "started an order", func(s acmespec.State) {
		s.Secrets.AccountKey, s.Secrets.OrderKey = accountKey, orderKey
		status := s.Certificate.GetStatus()
		if status.State, status.NextAttempt = pb.ACMEState_ACME_STATE_ORDERING, nil; status.GetFailures() == 0 {
			status.LastError = "" // it has only waited for a gateway
		}
	})
	if err == nil {
		a.account, err = a.client.GetAccount(ctx, acme.Account{PrivateKey: signer})
	}
	return err
}

func (a *attempt) register(ctx context.Context, contact []string) (err error) {
	account := acme.Account{Contact: contact, TermsOfServiceAgreed: true, PrivateKey: a.account.PrivateKey}
	if e := a.settings().GetExternalAccount(); e != nil {
		if err := account.SetExternalAccountBinding(ctx, a.client, acme.EAB{KeyID: e.GetKeyId(), MACKey: a.Secrets.GetExternalAccount()}); err != nil {
			return err
		}
	}
	a.account, err = a.client.NewAccount(ctx, account)
	return err
}

// keyOrNew generates a private key in PEM format if existing is empty.
func keyOrNew(existing string) (string, error) {
	if existing != "" {
		return existing, nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", err
	}
	der, err := x509.MarshalECPrivateKey(key)
	return string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})), err
}

func parseKey(text string) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil, fault.New(fault.Corrupt, "a stored key is not in PEM format")
	}
	return x509.ParseECPrivateKey(block.Bytes)
}
