package acme

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
	"supercluster/registry/valid"
)

// maxClockSkew is how far in the future the validity of a new certificate may start.
const maxClockSkew = time.Minute

// obtain takes the stored order, or a new one, from its present state to a stored certificate.
func (a *attempt) obtain(ctx context.Context) error {
	if err := a.connect(ctx); err != nil {
		return err
	}
	if err := a.signIn(ctx); err != nil {
		return err
	}
	for {
		err := a.complete(ctx)
		if !a.omit(refusedHosts(err), err) || !a.worthOrdering(time.Now()) {
			return err
		}
		if err := a.update(ctx, "left out hosts", func(s acmespec.State) { s.Certificate.Status.Order = "" }); err != nil {
			return err
		}
	}
}

// complete finishes one order.
func (a *attempt) complete(ctx context.Context) error {
	order, err := a.openOrder(ctx)
	if err == nil {
		order, err = a.authorize(ctx, order)
	}
	if err == nil && order.Status == acme.StatusReady {
		order, err = a.finalize(ctx, order)
	}
	if err == nil {
		order, err = a.poll(ctx, order, acme.StatusProcessing)
	}
	switch {
	case order.Status == acme.StatusInvalid || err == nil && order.Status != acme.StatusValid:
		return a.explain(ctx, order)
	case err != nil:
		return err
	}
	chains, err := a.client.GetCertificateChain(ctx, a.account, order.Certificate)
	if err != nil {
		return err
	}
	return a.install(ctx, chains[0])
}

func (a *attempt) openOrder(ctx context.Context) (acme.Order, error) {
	if url := a.status().GetOrder(); url != "" {
		if order, err := a.client.GetOrder(ctx, a.account, acme.Order{Location: url}); !isRejection(err) {
			if err == nil {
				a.resume(order)
			}
			return order, err
		}
	}
	var request acme.Order
	for _, host := range a.hosts() {
		request.Identifiers = append(request.Identifiers, acme.Identifier{Type: "dns", Value: host})
	}
	if leaf, err := leafOf(a.Certificate); err == nil && a.hasARI && acmespec.Issued(a.Certificate) {
		request.Replaces, _ = acme.ARIUniqueIdentifier(leaf) // the field is optional
	}
	order, err := a.client.NewOrder(ctx, a.account, request)
	if request.Replaces != "" && isAboutRequest(err) { // it has been replaced already, or belongs to another account
		request.Replaces = ""
		order, err = a.client.NewOrder(ctx, a.account, request)
	}
	if err != nil {
		return order, err
	}
	return order, a.update(ctx, "placed an order", func(s acmespec.State) {
		s.Certificate.Status.Account, s.Certificate.Status.Order = a.account.Location, order.Location
	})
}

// authorize proves control of the hosts, and returns the order once the CA has decided.
func (a *attempt) authorize(ctx context.Context, order acme.Order) (acme.Order, error) {
	kind, present := acme.ChallengeTypeHTTP01, a.presentHTTP
	if a.settings().GetDns() != nil {
		kind, present = acme.ChallengeTypeDNS01, a.presentDNS
	}
	all, open, err := a.challenges(ctx, order, kind)
	if err != nil {
		return order, err
	}
	if kind == acme.ChallengeTypeDNS01 {
		defer a.cleanDNS(ctx, all) // a previous leader may have published those that are no longer open
	}
	if order.Status != acme.StatusPending {
		return order, nil
	}
	if err := present(ctx, open); err != nil {
		return order, err
	}
	for _, c := range open {
		if c.Status != acme.StatusPending {
			continue
		}
		// A rejection can mean that the validation has started already. The order shows its result.
		if _, err := a.client.InitiateChallenge(ctx, a.account, c); err != nil && !isRejection(err) {
			return order, err
		}
	}
	return a.poll(ctx, order, acme.StatusPending)
}

// challenges returns the order's challenges of one type, and those of them that the CA has yet to validate.
func (a *attempt) challenges(ctx context.Context, order acme.Order, kind string) (all, open []acme.Challenge, err error) {
	hosts := a.settings().GetHosts()
	if len(order.Authorizations) > len(hosts) {
		return nil, nil, reject("the CA requires more authorizations than the order has hosts")
	}
	for _, url := range order.Authorizations {
		authz, err := a.client.GetAuthorization(ctx, a.account, url)
		if err != nil {
			return nil, nil, err
		}
		host := authz.Identifier.Value
		ordered := valid.IsHostName(host) && (slices.Contains(hosts, host) || slices.Contains(hosts, "*."+host))
		i := slices.IndexFunc(authz.Challenges, func(c acme.Challenge) bool { return c.Type == kind && acmespec.IsToken(c.Token) })
		if !ordered || i < 0 {
			if authz.Status == acme.StatusPending {
				return nil, nil, reject("the CA offers no valid %s challenge for %s", kind, valid.Quote(host))
			}
			continue
		}
		if all = append(all, authz.Challenges[i]); authz.Status == acme.StatusPending {
			open = append(open, authz.Challenges[i])
		}
	}
	return all, open, nil
}

// proof computes the response to a challenge. It ignores a key authorization from the CA, which could be for another account.
func (a *attempt) proof(c acme.Challenge) *pb.StoredACMEChallenge {
	thumbprint, _ := a.account.Thumbprint() // it fails only for unknown types of keys
	return &pb.StoredACMEChallenge{Host: c.Identifier.Value, Token: c.Token, Thumbprint: thumbprint}
}

// poll reads an order until it leaves a status.
func (a *attempt) poll(ctx context.Context, order acme.Order, status string) (_ acme.Order, err error) {
	pauses := retry.Backoff{First: 250 * time.Millisecond, Max: 10 * time.Second}
	for err == nil && order.Status == status {
		if !a.pause(ctx, max(pauses.Next(), a.transport.retryAfter)) {
			return order, ctx.Err()
		}
		order, err = a.client.GetOrder(ctx, a.account, order)
	}
	return order, err
}

func (a *attempt) finalize(ctx context.Context, order acme.Order) (acme.Order, error) {
	key, err := parseKey(a.Secrets.GetOrderKey())
	if err != nil {
		return order, err
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: a.hosts()}, key)
	if err != nil {
		return order, err
	}
	return a.client.FinalizeOrder(ctx, a.account, order, csr)
}

// explain returns the reason why an order has failed.
func (a *attempt) explain(ctx context.Context, order acme.Order) error {
	var failed unvalidated
	for _, url := range order.Authorizations {
		authz, err := a.client.GetAuthorization(ctx, a.account, url)
		if err != nil {
			break
		}
		if i := slices.IndexFunc(authz.Challenges, func(c acme.Challenge) bool { return c.Error != nil }); i >= 0 {
			why := reject("the CA cannot validate %s: %s", authz.IdentifierValue(), problemText(*authz.Challenges[i].Error))
			failed = unvalidated{cmp.Or(failed.error, why), append(failed.hosts, authz.IdentifierValue())}
		}
	}
	if failed.error != nil {
		return failed
	}
	if order.Error != nil {
		return rejection{*order.Error}
	}
	return reject("the order has the status %s at the CA", valid.Quote(order.Status))
}

// install checks an issued certificate like an uploaded one, and makes it the current one.
func (a *attempt) install(ctx context.Context, issued acme.Certificate) error {
	const unusable = "the CA has issued an unusable certificate: "
	normal, err := registry.Normal(record.KindCertificate, &pb.TLSCertificate{Name: a.key.Name, Chain: string(issued.ChainPEM), Key: a.Secrets.GetOrderKey()})
	if err != nil {
		return reject(unusable+"%v", err)
	}
	m, _ := normal.(*pb.TLSCertificate)
	now := time.Now()
	leaf, err := leafOf(m)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(a.hosts(), func(host string) bool { return !slices.Contains(leaf.DNSNames, host) }):
		return reject(unusable + "it lacks one of the hosts")
	case now.After(leaf.NotAfter) || now.Add(maxClockSkew).Before(leaf.NotBefore):
		return reject(unusable+"it is valid from %v until %v; check the clock of the server", leaf.NotBefore, leaf.NotAfter)
	}
	renewAt, nextCheck := firstSchedule(leaf, issued.RenewalInfo, now)
	err = a.update(ctx, "issued", func(s acmespec.State) {
		s.Certificate.Chain, s.Certificate.Names, s.Certificate.Expires = m.GetChain(), m.GetNames(), m.GetExpires()
		s.Secrets.Key, s.Secrets.OrderKey = s.Secrets.GetOrderKey(), ""
		failures := s.Certificate.GetStatus().GetFailures()
		s.Certificate.Status = &pb.ACMEStatus{
			State: pb.ACMEState_ACME_STATE_ISSUED, RenewAt: timestamppb.New(renewAt), LastAttempt: timestamppb.New(now),
			Account: a.account.Location, IssuedFor: acmespec.Digest(a.settings()),
		}
		a.reportOmitted(s.Certificate.GetStatus(), failures+1, now)
	})
	if err == nil {
		a.task.nextCheck = nextCheck
		a.log().Info("obtained a certificate", "expires", leaf.NotAfter, "renew_at", renewAt)
		if len(a.omitted) > 0 {
			a.log().Warn("the certificate lacks hosts", "hosts", a.omitted, "error", describe(a.omittedFor))
		}
	}
	return err
}

func leafOf(m *pb.TLSCertificate) (*x509.Certificate, error) {
	chain, err := valid.Chain("chain", m.GetChain())
	if err != nil {
		return nil, err
	}
	return chain[0], nil
}
