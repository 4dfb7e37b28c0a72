package core

import (
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/bubble"
)

// limitedViews shows the tenant shop with a quota.
type limitedViews struct {
	Views
	view *registry.View
}

func (v limitedViews) View() *registry.View { return v.view }

func shopWith(quota record.Quota) *TenantQuotas {
	b := registry.NewBuilder("dc1")
	b.Add(record.Record{Key: record.Key{Kind: record.KindTenant, Name: "shop"}, Attributes: record.Attributes{Flags: 2}})
	b.Add(record.Record{Key: record.QuotaKey("shop"), Value: record.AppendQuota(nil, &quota), ModifyRevision: 3})
	return newTenantQuotas(Config{Views: limitedViews{view: b.View(record.Positions{})}})
}

func TestTenantQuotas_RateOfAClientThatRetriesAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q, began := shopWith(record.Quota{record.LimitRequests: 10}), time.Now()
		accepted, rejected := 0, 0
		for time.Since(began) < 10*time.Second && rejected < 10_000 {
			switch err := q.chargeRequest(&Caller{}, "shop"); {
			case err == nil:
				accepted++
			case fault.Is(err, fault.Busy):
				rejected++
			default:
				t.Fatal(err)
			}
		}
		if accepted < 109 || accepted > 110 {
			t.Errorf("%d calls were accepted in 10 s, want 10 per second and a burst of 10", accepted)
		}
		if rejected > 2000 {
			t.Errorf("%d calls were rejected: the client was not slowed down", rejected)
		}
		if s := q.Load("shop"); s.Used[record.LimitRequests] != 10 || s.Rejected[record.LimitRequests] != uint64(rejected) {
			t.Errorf("the state is %+v after %d rejections", s, rejected)
		}
		time.Sleep(2 * time.Second)
		if used := q.Load("shop").Used[record.LimitRequests]; used != 0 {
			t.Errorf("an idle tenant uses %d requests per second", used)
		}
	})
}

func TestTenantQuotas_ForgetsTenantsThatDoNotExist(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := shopWith(record.Quota{})
		for _, name := range []string{"shop", "closed", "open"} {
			release, err := q.OpenProxy(name)
			if err != nil {
				t.Fatal(err)
			}
			if name != "open" {
				release()
			}
		}
		time.Sleep(time.Second)
		q.Load("another")
		for name, want := range map[string]bool{"shop": true, "closed": false, "open": true} {
			if _, kept := q.loads.Load(name); kept != want {
				t.Errorf("%s is kept: %v", name, kept)
			}
		}
	})
}

func TestTenantQuotas_CertificatesAreLimitedPerCaller(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q, rule := shopWith(record.Quota{record.LimitRequests: 1}), &Rule{Verb: access.VerbAssume, Kind: access.KindWorkload}
		for _, name := range []string{"web", "db"} {
			c := &Caller{Principal: access.Principal{Name: name}}
			for range certificateRate {
				if err := q.meter(c, rule); err != nil || c.OnTenant != nil {
					t.Fatalf("%s is rejected or charged to its tenant: %v", name, err)
				}
			}
			if err := q.meter(c, rule); !fault.Is(err, fault.Busy) {
				t.Errorf("beyond the limit: %v", err)
			}
		}
	})
}

func TestWatches_ABindingDoesNotChargeAListedCertificate(t *testing.T) {
	rights := access.NewRights([]access.Source{{Tenant: "shop", Rules: &access.RuleSet{}}})
	for role, want := range map[access.Role]uint64{access.RoleAnonymous: 1, access.RoleReader: 0, access.RoleProxy: 0} {
		w := &Watches{tenants: shopWith(record.Quota{})}
		_, err := w.openInOwnTenant(&Caller{Principal: access.Principal{Role: role, Rights: rights}})
		if got := w.tenants.Load("shop").Used[record.LimitWatches]; err != nil || got != want {
			t.Errorf("%v: %d watches are charged: %v", role, got, err)
		}
	}
}
