package acmespec

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// State is a certificate with its secrets in plaintext. The zero State is a certificate that does not exist.
type State struct {
	// Certificate contains no secrets, not even encrypted ones.
	Certificate *pb.TLSCertificate
	Secrets     *pb.StoredACMESecrets
}

// Clone returns a deep copy.
func (s State) Clone() State { return State{proto.CloneOf(s.Certificate), proto.CloneOf(s.Secrets)} }

// Equal reports whether two states are the same.
func (s State) Equal(o State) bool {
	return proto.Equal(s.Certificate, o.Certificate) && proto.Equal(s.Secrets, o.Secrets)
}

// TakeSecrets removes the secrets from the settings, which may be nil, and returns them.
func TakeSecrets(a *pb.ACME) *pb.StoredACMESecrets {
	s := &pb.StoredACMESecrets{}
	if e := a.GetExternalAccount(); e != nil {
		s.ExternalAccount, e.Secret = e.GetSecret(), ""
	}
	if u := a.GetDns().GetRfc2136(); u != nil {
		s.Dns, u.Secret = u.GetSecret(), ""
	}
	if w := a.GetDns().GetWebhook(); w != nil {
		s.Dns, w.Secret = w.GetSecret(), ""
	}
	return s
}

// Digest identifies the settings whose change requires a new certificate.
func Digest(a *pb.ACME) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", a.GetHosts(), a.GetDirectory(), a.GetReissue()))
	return hex.EncodeToString(sum[:16])
}

// Issued reports whether the chain of a certificate was issued for its present settings.
func Issued(m *pb.TLSCertificate) bool { return m.GetStatus().GetIssuedFor() == Digest(m.GetAcme()) }

// SameAccount reports whether one account is valid for both settings.
func SameAccount(a, b *pb.ACME) bool {
	return a.GetDirectory() == b.GetDirectory() && a.GetExternalAccount().GetKeyId() == b.GetExternalAccount().GetKeyId()
}

// Continue completes a newly written state with what it keeps from the previous one, which may also be
// an uploaded certificate or a copy. The chain is always kept, so that gateways serve it until the next
// one is issued. Unchanged settings also keep the order in progress and the backoff.
func (s State) Continue(old State) error {
	m, was := s.Certificate, old.Certificate
	if was.GetChain() != "" && was.GetStatus().GetIssuedFor() == "" && adds(m.GetRegions(), was.GetRegions()) {
		return fault.Field("certificate.regions", "cannot gain a region while the certificate has a key that was uploaded or copied").
			WithHint("add the region after the CA has issued the certificate")
	}
	if err := s.keepCredentials(old); err != nil {
		return err
	}
	m.Chain, m.Names, m.Expires, s.Secrets.Key = was.GetChain(), was.GetNames(), was.GetExpires(), old.Secrets.GetKey()
	status := was.GetStatus()
	m.Status = &pb.ACMEStatus{State: pb.ACMEState_ACME_STATE_PENDING, IssuedFor: status.GetIssuedFor(), RenewAt: status.GetRenewAt()}
	if Issued(m) {
		m.Status.State, m.Status.MissingHosts = pb.ACMEState_ACME_STATE_ISSUED, status.GetMissingHosts()
	}
	if SameAccount(m.GetAcme(), was.GetAcme()) {
		m.Status.Account, s.Secrets.AccountKey = status.GetAccount(), old.Secrets.GetAccountKey()
	}
	if proto.Equal(m.GetAcme(), was.GetAcme()) && s.Secrets.GetDns() == old.Secrets.GetDns() && s.Secrets.GetExternalAccount() == old.Secrets.GetExternalAccount() {
		m.Status, s.Secrets.OrderKey = status, old.Secrets.GetOrderKey()
	}
	return nil
}

// keepCredentials fills in omitted secrets, unless a writer who does not know them would direct them at something new.
func (s State) keepCredentials(old State) error {
	a, was := s.Certificate.GetAcme(), old.Certificate.GetAcme()
	if SameAccount(a, was) {
		s.Secrets.ExternalAccount = cmp.Or(s.Secrets.GetExternalAccount(), old.Secrets.GetExternalAccount())
	}
	if destination(a.GetDns()) == destination(was.GetDns()) && !adds(a.GetHosts(), was.GetHosts()) && !adds(s.Certificate.GetRegions(), old.Certificate.GetRegions()) {
		s.Secrets.Dns = cmp.Or(s.Secrets.GetDns(), old.Secrets.GetDns())
	}
	const apply = "apply the original document with its secrets; `get` and `rollback` omit them, and this one is required to create the certificate, "
	const dnsHint = apply + "change where records are published, or add a host or a region"
	switch {
	case a.GetExternalAccount() != nil && s.Secrets.GetExternalAccount() == "":
		return fault.Field(field+"external_account.secret", "is missing").WithHint(apply + "or to change key_id or the directory")
	case a.GetDns().GetRfc2136() != nil && s.Secrets.GetDns() == "":
		return fault.Field(field+"dns.rfc2136.secret", "is missing").WithHint(dnsHint)
	case a.GetDns().GetWebhook() != nil && s.Secrets.GetDns() == "":
		return fault.Field(field+"dns.webhook.secret", "is missing").WithHint(dnsHint)
	}
	return nil
}

func destination(d *pb.ACMEDNS) [3]string {
	return [3]string{d.GetRfc2136().GetServer(), d.GetWebhook().GetUrl(), d.GetAlias()}
}

func adds(now, before []string) bool {
	return slices.ContainsFunc(now, func(s string) bool { return !slices.Contains(before, s) })
}
