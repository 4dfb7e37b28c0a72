package sso

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"google.golang.org/grpc/peer"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/memregion"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/testoidc"
)

// region is a LoginService on an in-memory region.
type region struct {
	*memregion.Region
	pb.LoginServiceServer
	id *testoidc.Issuer
}

func newRegion(t *testing.T, issuers ...string) *region {
	r := &region{Region: memregion.New(t), id: testoidc.New(issuerURL)}
	c := must.Value(core.New(core.Config{
		Region: r, Views: r, Limits: core.Limits{ReadTimeout: time.Minute}, Log: slog.New(slog.DiscardHandler), Meter: noop.Meter{},
	}))
	r.LoginServiceServer = NewService(c, must.Value(NewVerifier(Config{Policy: func() *rbac.Policy { return r.View().Policy() }})))
	for _, name := range issuers {
		if err := r.put(name); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

// before runs fn once, before the next proposal is applied.
func (r *region) before(fn func()) {
	r.Intercept(func(_ record.Op, apply func() (record.Result, error)) (record.Result, error) {
		r.Intercept(nil)
		fn()
		return apply()
	})
}

func asOperator() context.Context {
	return core.WithCall(context.Background(), &core.Call{Caller: &core.Caller{Principal: access.Principal{Name: "ops", Role: access.RoleOperator}}})
}

func from(address string) context.Context {
	return peer.NewContext(context.Background(), &peer.Peer{Addr: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address))})
}

func (r *region) put(name string) error {
	i := &pb.Issuer{Name: name, Url: issuerURL, Audiences: []string{testoidc.Audience}, Keys: r.id.JWKS()}
	_, err := r.PutIssuer(asOperator(), &pb.PutIssuerRequest{Issuer: i})
	return err
}

func (r *region) login(ctx context.Context, issuer, user string) error {
	_, err := r.Login(ctx, &pb.LoginRequest{Issuer: issuer, Jwt: r.id.Sign(testoidc.Claims{"sub": user})})
	return err
}

func (r *region) logins() int { return len(slices.Collect(r.View().Policy().Logins(""))) }

func TestLogin_ReplayIsBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t, "corp")
		req := &pb.LoginRequest{Jwt: r.id.Sign(nil)}
		for range rbac.MaxLoginsPerIdentity + 20 {
			time.Sleep(time.Second)
			if got := must.Value(r.Login(t.Context(), req)); time.Until(got.GetExpires().AsTime()) != machineTokenTTL {
				t.Fatalf("the token expires at %v", got.GetExpires().AsTime())
			}
		}
		if n := len(r.Records(record.KindSetting, record.KindToken)); n != rbac.MaxLoginsPerIdentity+1 {
			t.Errorf("the store has %d records", n)
		}
	})
}

func TestLogin_RateLimits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t, "corp")
		for n := range loginRate {
			if err := r.login(from(fmt.Sprintf("[2001:db8::%d]:%[1]d", n+1)), "corp", "ann"); err != nil {
				t.Fatal(err)
			}
		}
		for _, tt := range []struct {
			address, user string
			busy          bool
		}{{"[2001:db8::ffff]:1", "bob", true}, {"192.0.2.1:1", "ann", true}, {"192.0.2.1:1", "bob", false}} {
			if err := r.login(from(tt.address), "corp", tt.user); fault.Is(err, fault.Busy) != tt.busy || !tt.busy && err != nil {
				t.Errorf("%+v: %v", tt, err)
			}
		}
	})
}

func TestDeleteIssuer_EndsMoreLoginsThanFitIntoATransaction(t *testing.T) {
	r, txn := newRegion(t, "corp", "corp2"), rbac.NewTxn()
	for n := range record.MaxOps + 10 {
		id := must.Value(identityOf(&pb.Issuer{Name: "corp", UserClaim: "sub"}, claims{"sub": fmt.Sprint(n)}))
		if err := r.View().Policy().AddToken(txn, core.NewToken(), &pb.StoredToken{Login: id}); err != nil {
			t.Fatal(err)
		}
	}
	for ops := range slices.Chunk(txn.Then, record.MaxOps) {
		r.Do(record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: txn.Shard, Then: ops}})
	}
	if err := r.login(t.Context(), "corp2", "ann"); err != nil {
		t.Fatal(err)
	}
	if _, err := r.DeleteIssuer(asOperator(), &pb.DeleteIssuerRequest{Name: "corp"}); err != nil || r.logins() != 1 {
		t.Errorf("%d logins remain: %v", r.logins(), err)
	}
}

func TestDeleteIssuer_RacesWithLogin(t *testing.T) {
	r := newRegion(t, "first", "second")
	remove := func(name string) { must.Value(r.DeleteIssuer(asOperator(), &pb.DeleteIssuerRequest{Name: name})) }
	r.before(func() {
		if err := r.login(t.Context(), "first", "ann"); err != nil {
			t.Error(err)
		}
	})
	if remove("first"); r.logins() != 0 {
		t.Error("a login just before the deletion has survived it")
	}
	r.before(func() { remove("second") })
	if err := r.login(t.Context(), "second", "ann"); !fault.Is(err, fault.Unavailable) {
		t.Errorf("a login that is stored just after the deletion: %v", err)
	}
}

func TestPutIssuer_Limit(t *testing.T) {
	var names []string
	for n := range maxIssuers {
		names = append(names, fmt.Sprint("issuer", n))
	}
	r := newRegion(t, names...)
	if added, replaced := r.put("another"), r.put(names[0]); !fault.Is(added, fault.Exhausted) || replaced != nil {
		t.Errorf("adding: %v; replacing: %v", added, replaced)
	}
}
