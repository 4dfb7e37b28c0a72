package acme

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/security/signedhook"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testacme"
	"supercluster/test/testutil/wait"
)

const challengeName = "_acme-challenge.shop.example."

func TestOrders(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	together(t, map[string]func(*rig){
		"waits for the proxy": waitsForProxy, "host of another tenant": hostOfAnotherTenant, "deleted during the order": deletedDuringOrder,
		"wildcard with RFC 2136": wildcardWithUpdates, "webhook with an alias": webhookWithAlias, "external account": externalAccount,
		"renewal that cannot replace": renewalWithoutReplaces, "CA without renewal information": withoutRenewalInfo,
		"CA that hangs": hangingCA, "rate-limited renewal": rateLimitedRenewal, "bad nonce": badNonce,
		"new leader at validation": resumesAt(testacme.Challenge), "new leader at finalization": resumesAt(testacme.Finalize),
		"new leader at download": resumesAt(testacme.Download),
	}, func(r *rig, run func(*rig)) { run(r) })
}

func problem(status int, kind, retryAfter string) testacme.Interceptor {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", problemType)
		w.Header().Set("Retry-After", retryAfter)
		w.WriteHeader(status)
		_, _ = fmt.Fprintf(w, `{"type": "urn:ietf:params:acme:error:%s", "detail": "not\nnow"}`, kind)
	}
}

func page(status int, body string) testacme.Interceptor {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// replacing edits the JSON responses of an endpoint.
func replacing(from, to string) testacme.Interceptor {
	return func(w http.ResponseWriter, req *http.Request, next http.Handler) {
		recorded := httptest.NewRecorder()
		next.ServeHTTP(recorded, req)
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, strings.ReplaceAll(recorded.Body.String(), from, to))
	}
}

func (r *rig) once(endpoint string, handle testacme.Interceptor) {
	r.ca.Intercept(endpoint, func(w http.ResponseWriter, req *http.Request, next http.Handler) {
		r.ca.Intercept(endpoint, nil)
		handle(w, req, next)
	})
}

func (r *rig) updates(secret string) *pb.ACMEDNS {
	return &pb.ACMEDNS{PropagationDelay: durationpb.New(0), Rfc2136: &pb.ACMEDynamicUpdate{Server: r.ca.DNS.Address, KeyName: "ACME.", Secret: secret}}
}

func (r *rig) hasKey(m *pb.TLSCertificate) {
	key, err := registry.OpenKey(r.write.Secrets, home, m)
	r.must(err)
	_, err = tls.X509KeyPair([]byte(m.GetChain()), []byte(key))
	r.must(err)
}

func (r *rig) awaitChallenges(n int) {
	r.Helper()
	wait.For(r, patience, "the challenges", func() bool { return len(registry.AllChallenges(r.View())) == n })
}

func waitsForProxy(r *rig) {
	r.absent.Store(true)
	r.behind.Store(true)
	m := r.apply(r.document("shop"))
	r.lead()
	r.reports(m, noProxy)
	r.requested(testacme.Directory, 0)
	r.absent.Store(false)
	r.awaitChallenges(1)
	asked := r.asked.Load()
	wait.For(r, patience, "further questions about the proxy", func() bool { return r.asked.Load() > asked+3 })
	r.requested(testacme.Challenge, 0)
	r.apply(r.document("shop")) // this does not disturb the order
	r.behind.Store(false)
	issued := r.issued(m)
	r.awaitChallenges(0)
	for _, again := range []*pb.TLSCertificate{r.document("shop"), m, issued} {
		if now := r.apply(again); now.GetChain() != issued.GetChain() || !proto.Equal(now.GetStatus(), issued.GetStatus()) {
			r.Errorf("an apply has changed the chain or the status: %v", now.GetStatus())
		}
	}
	r.requested(testacme.NewOrder, 1)
	r.stop()
	r.hasKey(r.apply(&pb.TLSCertificate{Name: "shop", Chain: issued.GetChain()}))
	r.hasKey(r.apply(m))
}

func resumesAt(endpoint string) func(*rig) {
	return func(r *rig) {
		r.once(endpoint, func(w http.ResponseWriter, req *http.Request, next http.Handler) {
			next.ServeHTTP(httptest.NewRecorder(), req) // the response is lost
			testacme.Hang(w, req, next)
		})
		m := r.apply(r.document("shop"))
		r.lead()
		r.reaches(endpoint)
		r.lead()
		r.hasKey(r.issued(m))
		r.requested(testacme.NewOrder, 1)
	}
}

func hostOfAnotherTenant(r *rig) {
	r.gateway(&pb.ServedHosts{Tenant: "guest", Namespace: "default", Hosts: []string{"blog.example"}})
	own, foreign := r.document("blog"), r.document("shop")
	own.Tenant, foreign.Tenant = "guest", "guest"
	r.lead()
	r.reports(r.apply(foreign), "no gateway with an http listener assigns shop.example")
	r.reports(r.apply(r.document("blog")), "assigns blog.example")
	r.requested(testacme.Directory, 0)
	// Its own gateway lets the tenant order, but the CA reaches the shared one.
	r.must(r.try(registry.ResourceOf(record.KindGateway, &pb.Gateway{Tenant: "guest", Name: "own", Listeners: []*pb.GatewayListener{{Name: "http", Port: 80}}})))
	r.issued(r.apply(own))
	r.reports(foreign, "the CA cannot validate shop.example")
}

func deletedDuringOrder(r *rig) {
	r.ca.Intercept(testacme.Challenge, testacme.Hang)
	m := r.document("shop")
	m.Acme.Dns = r.updates(testacme.Secret)
	r.apply(m)
	r.apply(r.document("blog"))
	r.lead()
	wait.For(r, patience, "both validations", func() bool { return r.ca.Requests(testacme.Challenge) == 2 })
	for key := range registry.ACMECertificates(r.View()) {
		r.Delete(key.Kind, key.Name)
	}
	r.awaitChallenges(0)
	wait.For(r, patience, "the removal of the record", func() bool { return r.ca.DNS.TXT(challengeName) == nil })
}

func wildcardWithUpdates(r *rig) {
	r.absent.Store(true)
	r.ca.DNS.Set(challengeName, "unrelated", true)
	m := r.document("shop")
	m.Acme.Hosts, m.Acme.Dns = []string{"Shop.Example.", "*.shop.example", "shop.example"}, r.updates(testacme.Secret)
	if names, left := r.issue(m).GetNames(), r.ca.DNS.TXT(challengeName); len(names) != 2 || fmt.Sprint(left) != "[unrelated]" {
		r.Errorf("the names are %v, and the remaining values %v", names, left)
	}
}

func webhookWithAlias(r *rig) {
	const secret = "whsec_" + testacme.Secret
	key, err := registry.WebhookKey("", secret)
	r.must(err)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		at, _ := strconv.ParseInt(req.Header.Get("Webhook-Timestamp"), 10, 64)
		want, change := http.Header{}, map[string]string{}
		signedhook.Sign(want, req.Header.Get("Webhook-Id"), body, time.Unix(at, 0), key)
		if json.Unmarshal(body, &change) != nil || change["fqdn"] != "shop.acme.example." || want.Get("Webhook-Signature") != req.Header.Get("Webhook-Signature") {
			r.Errorf("the webhook received %s with %v", body, req.Header)
		}
		r.ca.DNS.Set(challengeName, change["value"], change["action"] == "present")
	}))
	defer hook.Close()
	// A CA must not be able to have the proof of another account published.
	r.ca.Intercept("authZ", replacing(`"token"`, `"keyAuthorization": "other.account", "token"`))
	m := r.document("shop")
	m.Acme.Dns = &pb.ACMEDNS{PropagationDelay: durationpb.New(0), Alias: "shop.acme.example", Webhook: &pb.ACMEWebhook{Url: hook.URL, Secret: secret}}
	if r.issue(m); r.ca.DNS.TXT(challengeName) != nil {
		r.Error("the record was not removed")
	}
}

func externalAccount(r *rig) {
	shop, blog := r.document("shop"), r.document("blog")
	shop.Acme.ExternalAccount = &pb.ACMEExternalAccount{KeyId: testacme.KeyName, Secret: testacme.Secret + "\n"}
	blog.Acme.ExternalAccount = shop.GetAcme().GetExternalAccount()
	r.apply(blog)
	unbound := r.apply(r.document("unbound"))
	if a, b := r.issue(shop).GetStatus().GetAccount(), r.issued(blog).GetStatus().GetAccount(); a != b || a == "" {
		r.Errorf("the accounts are %q and %q", a, b)
	}
	r.reports(unbound, "externalAccountRequired")
}

// The email address changes too, which must not create another account.
func renewalWithoutReplaces(r *rig) {
	m := r.document("shop")
	first := r.issue(m)
	r.stop()
	r.ca.SuggestRenewal(time.Now().Add(-time.Hour))
	r.once(testacme.NewOrder, problem(http.StatusConflict, "alreadyReplaced", ""))
	m.Acme.Email = "new@example.org"
	status := r.issue(m).GetStatus()
	r.requested(testacme.NewOrder, 3)
	r.requested("my-account", 1)
	if status.GetAccount() != first.GetStatus().GetAccount() || time.Until(status.GetRenewAt().AsTime()) < time.Hour {
		r.Errorf("the account has changed, or the new certificate is due again: %v", status)
	}
}

func withoutRenewalInfo(r *rig) {
	r.ca.Intercept(testacme.Directory, replacing(`"renewalInfo"`, `"unknown"`))
	m := r.issue(r.document("shop"))
	r.stop()
	if early := m.GetExpires().AsTime().Sub(m.GetStatus().GetRenewAt().AsTime()); early.Round(time.Hour) != 30*24*time.Hour {
		r.Errorf("it is renewed %v before it expires", early)
	}
	r.ca.Intercept(testacme.NewOrder, func(w http.ResponseWriter, req *http.Request, next http.Handler) {
		body, _ := io.ReadAll(req.Body)
		var signed struct{ Payload string }
		_ = json.Unmarshal(body, &signed)
		if order, _ := base64.RawURLEncoding.DecodeString(signed.Payload); len(order) == 0 || bytes.Contains(order, []byte("replaces")) {
			r.Errorf("the order is %s", order)
		}
		req.Body = io.NopCloser(bytes.NewReader(body))
		next.ServeHTTP(w, req)
	})
	m.Status.RenewAt.Seconds = time.Now().Add(-time.Minute).Unix() // no leader is reading the view
	r.lead()
	r.issued(m)
}

func hangingCA(r *rig) {
	r.ca.Intercept("hang", testacme.Hang)
	for i := range maxAttempts {
		m := r.document(fmt.Sprint("slow-", i))
		m.Tenant, m.Acme.Dns, m.Acme.Directory = "guest", r.updates(testacme.Secret), strings.TrimSuffix(r.ca.URL, testacme.Directory)+"hang"
		r.apply(m)
	}
	r.issue(r.document("shop"))
	r.requested("hang", maxTenantAttempts)
}

func rateLimitedRenewal(r *rig) {
	m := r.document("shop")
	first := r.issue(m)
	r.once(testacme.NewOrder, problem(http.StatusTooManyRequests, "rateLimited", "86400"))
	m.Acme.Reissue = "again"
	failed := r.reports(r.apply(m), "not now (rateLimited)")
	if r.hasKey(failed); failed.GetChain() != first.GetChain() || time.Until(failed.GetStatus().GetNextAttempt().AsTime()) < 23*time.Hour {
		r.Errorf("the chain is lost, or the next attempt is early: %v", failed.GetStatus())
	}
	r.apply(m)
	r.issue(r.document("blog")) // the new leader has had time to try again
	r.requested(testacme.NewOrder, 3)
}

func badNonce(r *rig) {
	r.once(testacme.Finalize, problem(http.StatusBadRequest, "badNonce", ""))
	r.issue(r.document("shop"))
	r.requested(testacme.NewOrder, 1)
}

func TestFailures(t *testing.T) {
	type failure struct {
		prepare func(*rig, *pb.ACME)
		want    string
		pause   time.Duration
	}
	at := func(endpoint string, handle testacme.Interceptor) func(*rig, *pb.ACME) {
		return func(r *rig, _ *pb.ACME) { r.ca.Intercept(endpoint, handle) }
	}
	abort := func(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }
	together(t, map[string]failure{
		"down":           {at(testacme.Directory, abort), "cannot reach the CA", firstOutagePause},
		"maintenance":    {at(testacme.NewOrder, problem(503, "serverInternal", "600")), "serverInternal", 10 * time.Minute},
		"limited nonces": {at("nonce-plz", page(429, "")), "429 Too Many Requests", firstRejectionPause},
		"other server":   {at(testacme.Directory, page(403, `{"detail": "private"}`)), "responded: HTTP 403 Forbidden", firstRejectionPause},
		"no directory":   {at(testacme.Directory, page(200, "private")), "not an ACME directory", firstOutagePause},
		"redirect":       {at(testacme.Directory, page(302, "")), "not followed", firstOutagePause},
		"large response": {at(testacme.Directory, page(200, strings.Repeat(" ", maxResponse+1))), "too large", firstRejectionPause},
		"plain HTTP":     {at(testacme.Directory, replacing("https:", "http:")), "without https", firstRejectionPause},
		"invalid token":  {at("authZ", replacing(`"token": "`, `"token": "../`)), "no valid http-01 challenge", firstRejectionPause},
		"other host":     {at("authZ", replacing("shop.example", "blog.example")), "no valid http-01 challenge", firstRejectionPause},
		"untrusted":      {func(_ *rig, a *pb.ACME) { a.Ca = "" }, "failed to verify certificate", firstOutagePause},
		"tenant-bound":   {func(r *rig, _ *pb.ACME) { r.write.TenantBound = true }, "is a loopback address", firstOutagePause},
		"wrong TSIG key": {func(r *rig, a *pb.ACME) { a.Dns = r.updates("AAAA") }, "NOTAUTH", firstOutagePause},
		"rejected host":  {func(r *rig, _ *pb.ACME) { r.must(r.ca.Store.AddBlockedDomain("shop.example")) }, "rejectedIdentifier", firstRejectionPause},
	}, func(r *rig, f failure) {
		m := r.document("shop")
		f.prepare(r, m.GetAcme())
		r.apply(m)
		r.lead()
		s := r.reports(m, f.want).GetStatus()
		pause := s.GetNextAttempt().AsTime().Sub(s.GetLastAttempt().AsTime())
		if pause != f.pause || s.GetFailures() != 1 || s.GetState() != pb.ACMEState_ACME_STATE_FAILED || strings.Contains(s.GetLastError(), "private") {
			r.Errorf("the pause is %v, and the status %v", pause, s)
		}
	})
}

func TestPauseAfter_StaysWithinTheLimitOfFailedValidations(t *testing.T) {
	for _, valid := range []time.Duration{0, time.Minute, 30 * 24 * time.Hour} {
		attempts := 0
		for at := time.Duration(0); at < time.Hour; at += pauseAfter(reject(""), attempts, valid, 0) {
			attempts++
		}
		if last := pauseAfter(reject(""), 1000, valid, 0); attempts != 5 || last > maxRejectionPause {
			t.Errorf("with %v left: %d attempts in the first hour, and finally a pause of %v", valid, attempts, last)
		}
	}
}

func TestSchedule_RenewsBeforeTheAlert(t *testing.T) {
	const lifetime = 6 * 24 * time.Hour
	now, late := time.Now(), &acme.RenewalInfo{}
	leaf := &x509.Certificate{NotBefore: now, NotAfter: now.Add(lifetime)}
	late.SuggestedWindow.Start, late.SuggestedWindow.End = leaf.NotAfter.Add(-time.Hour), leaf.NotAfter
	if at, _ := schedule(leaf, late, now); leaf.NotAfter.Sub(at) <= lifetime/5 {
		t.Errorf("it is renewed %v before it expires", leaf.NotAfter.Sub(at))
	}
}

func TestDirectories_AreLimitedForEachTenant(t *testing.T) {
	d := New(Config{}).cfg.directories
	for i := range maxDirectories {
		d.admit(1, strconv.Itoa(i))
	}
	if another, known, other := d.admit(1, "new"), d.admit(1, "0"), d.admit(2, "new"); another || !known || !other {
		t.Errorf("another directory: %t, a known one: %t, another tenant: %t", another, known, other)
	}
}
