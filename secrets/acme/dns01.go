package acme

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"google.golang.org/protobuf/proto"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/security/signedhook"
	"supercluster/registry"
	"supercluster/registry/acmespec"
)

const (
	actionPresent, actionCleanup = "present", "cleanup"
	// lastCleanup limits the removal of records after an attempt has been interrupted.
	lastCleanup = 3 * time.Second
)

// txtChange adds or removes one value of a TXT record. It is also the body of a webhook request.
type txtChange struct {
	Action string `json:"action"`
	FQDN   string `json:"fqdn"`
	Value  string `json:"value"`
}

func (a *attempt) presentDNS(ctx context.Context, open []acme.Challenge) error {
	if err := a.changeDNS(ctx, actionPresent, open); err != nil {
		return err
	}
	lifecycle.Sleep(ctx, a.settings().GetDns().GetPropagationDelay().AsDuration())
	return ctx.Err()
}

// cleanDNS removes the records of challenges, unless the next leader continues the order.
func (a *attempt) cleanDNS(ctx context.Context, all []acme.Challenge) {
	if ctx.Err() != nil {
		c, ok := registry.ACMECertificate(a.cfg.Region.View(), a.key)
		if ok && proto.Equal(c.Message.GetAcme(), a.settings()) && errors.Is(ctx.Err(), context.Canceled) {
			return
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), lastCleanup)
		defer cancel()
	}
	if err := a.changeDNS(ctx, actionCleanup, all); err != nil {
		a.log().Warn("cannot remove the TXT record of an ACME challenge", "error", describe(err))
	}
}

func (a *attempt) changeDNS(ctx context.Context, action string, challenges []acme.Challenge) error {
	settings, send := a.settings().GetDns(), a.sendUpdate
	if settings.GetWebhook() != nil {
		send = a.callWebhook
	}
	for _, c := range challenges {
		c.KeyAuthorization = acmespec.Response(a.proof(c))
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		err := send(limited, txtChange{action, cmp.Or(settings.GetAlias(), c.DNS01TXTRecordName()) + ".", c.DNS01KeyAuthorization()})
		if cancel(); err != nil {
			return err
		}
	}
	return nil
}

func (a *attempt) callWebhook(ctx context.Context, change txtChange) error {
	settings := a.settings().GetDns().GetWebhook()
	body, _ := json.Marshal(change) // strings always encode
	key, err1 := registry.WebhookKey("secret", a.Secrets.GetDns())
	req, err2 := http.NewRequestWithContext(ctx, http.MethodPost, settings.GetUrl(), bytes.NewReader(body))
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	req.Close, req.Header = true, http.Header{"Content-Type": {"application/json"}, "User-Agent": {userAgent}}
	signedhook.Sign(req.Header, change.Action+"_"+rand.Text(), body, time.Now(), key)
	transport := a.httpTransport(settings.GetCa())
	defer transport.CloseIdleConnections()
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return unreachable(ctx, "the DNS webhook", err)
	}
	_ = resp.Body.Close()
	if problem := signedhook.Rejection(resp.StatusCode); problem != "" {
		return fault.New(fault.Unavailable, "the DNS webhook failed for %s: %s", change.FQDN, problem)
	}
	return nil
}
