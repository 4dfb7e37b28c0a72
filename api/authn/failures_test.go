package authn

import (
	"context"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/bubble"
)

// listener authenticates calls against a policy that a test fills.
type listener struct {
	Tokens
	policy   *rbac.Policy
	catchUps int
	metrics  *sdkmetric.ManualReader
}

func newListener(t *testing.T) *listener {
	l := &listener{policy: rbac.Empty("dc1"), metrics: sdkmetric.NewManualReader()}
	l.Policy = func() *rbac.Policy { return l.policy }
	l.CatchUp = func(context.Context) error { l.catchUps++; return nil }
	var err error
	if l.Failures, err = NewFailures(sdkmetric.NewMeterProvider(sdkmetric.WithReader(l.metrics)).Meter("")); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *listener) issue(t *testing.T, id byte, ttl time.Duration) string {
	token, txn := rbac.FormatToken(rbac.Entropy{id}), rbac.NewTxn()
	if err := l.policy.AddToken(txn, token, &pb.StoredToken{Name: fmt.Sprint("t", id), Expires: timestamppb.New(time.Now().Add(ttl))}); err != nil {
		t.Fatal(err)
	}
	l.policy.Put(&record.Record{Key: txn.Then[0].Key, Value: txn.Then[0].Value})
	return token
}

// call authenticates a call from an address. The connection is a value and is never dialed.
func (l *listener) call(t *testing.T, ip string, info credentials.AuthInfo, token string) error {
	ctx := peer.NewContext(t.Context(), &peer.Peer{Addr: &net.TCPAddr{IP: net.ParseIP(ip)}, AuthInfo: info})
	_, err := l.Or(Dev())(metadata.NewIncomingContext(ctx, metadata.Pairs(Authorization, "Bearer "+token)))
	return err
}

func (l *listener) wantFailures(t *testing.T, want map[Reason]int64) {
	t.Helper()
	var data metricdata.ResourceMetrics
	if err := l.metrics.Collect(t.Context(), &data); err != nil {
		t.Fatal(err)
	}
	got := map[Reason]int64{}
	for _, point := range data.ScopeMetrics[0].Metrics[0].Data.(metricdata.Sum[int64]).DataPoints {
		if reason, _ := point.Attributes.Value("reason"); point.Value > 0 {
			got[Reason(reason.AsString())] = point.Value
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("failures = %v, want %v", got, want)
	}
}

func TestTokens_OnlyAValidTokenLiftsTheLimits(t *testing.T) {
	l := newListener(t)
	valid, lifts := l.issue(t, 1, time.Hour), 0
	conn := &Probation{Lift: func() { lifts++ }}
	for want, token := range map[string]string{
		"bad checksum":   strings.Replace(valid, "_a", "_b", 1),
		"another region": rbac.FormatToken(rbac.Entropy{9}),
		"expired at":     l.issue(t, 2, -time.Second),
	} {
		if err := l.call(t, "192.0.2.1", conn, token); !fault.Is(err, fault.Unauthenticated) || !strings.Contains(err.Error(), want) || lifts != 0 {
			t.Errorf("error = %v after %d lifts, want %q", err, lifts, want)
		}
	}
	for range 2 {
		if err := l.call(t, "192.0.2.1", conn, valid); err != nil || lifts != 1 {
			t.Errorf("valid token: error = %v after %d lifts", err, lifts)
		}
	}
	l.wantFailures(t, map[Reason]int64{ReasonMalformed: 1, ReasonUnknown: 1, reasonExpired: 1})
}

func TestTokens_PlainTextOnlyOnLoopback(t *testing.T) {
	l := newListener(t)
	token := l.issue(t, 1, time.Hour)
	for ip, accepted := range map[string]bool{"127.0.0.1": true, "::1": true, "192.0.2.1": false, "2001:db8::1": false} {
		if err := l.call(t, ip, nil, token); (err == nil) != accepted {
			t.Errorf("from %s: error = %v, want accepted = %t", ip, err, accepted)
		}
	}
	l.wantFailures(t, map[Reason]int64{ReasonPlaintext: 2})
}

// Behind a load balancer, all clients have one address, and use their tokens on other nodes right after a login.
func TestTokens_RecentTokensAreNoFailures(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := newListener(t)
		l.CatchUp = func(context.Context) error { l.issue(t, 1, time.Hour); return nil }
		for i := range FailureBurst + 1 {
			l.policy = rbac.Empty("dc1")
			if err := l.call(t, "127.0.0.1", nil, rbac.FormatToken(rbac.Entropy{1})); err != nil {
				t.Fatalf("call %d: %v", i, err)
			}
		}
	})
}

// flood sends tokens from one address at once, and holds all catch-ups until every request waits. Each catch-up then
// brings a policy with the tokens 0 to 99. It returns the number of catch-ups and of accepted tokens.
func flood(t *testing.T, requests int, token func(i int) string) (catchUps, accepted int64) {
	l, empty, release := newListener(t), rbac.Empty("dc1"), make(chan struct{})
	for id := range byte(100) {
		l.issue(t, id, time.Hour)
	}
	var begun, succeeded atomic.Int64
	var seen atomic.Pointer[rbac.Policy]
	seen.Store(empty)
	l.Policy = seen.Load
	l.CatchUp = func(context.Context) error { begun.Add(1); <-release; seen.Store(l.policy); return nil }
	var group sync.WaitGroup
	for i := range requests {
		group.Go(func() {
			if l.call(t, "127.0.0.1", nil, token(i)) == nil {
				succeeded.Add(1)
			}
		})
	}
	if synctest.Wait(); begun.Load() != maxCatchUps {
		t.Errorf("%d catch-ups run at once, want %d", begun.Load(), maxCatchUps)
	}
	close(release)
	group.Wait()
	return begun.Load(), succeeded.Load()
}

func TestTokens_ConcurrentCatchUpsAreLimitedPerAddress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const requests = 4 * FailureBurst
		catchUps, accepted := flood(t, requests, func(int) string { return rbac.FormatToken(rbac.Entropy{200}) })
		if catchUps > FailureBurst+maxCatchUps || accepted != 0 {
			t.Errorf("%d unknown tokens caused %d catch-ups, and %d were accepted", requests, catchUps, accepted)
		}
		catchUps, accepted = flood(t, requests, func(i int) string { return rbac.FormatToken(rbac.Entropy{byte(i % 100)}) })
		if catchUps != maxCatchUps || accepted != requests {
			t.Errorf("%d recent tokens caused %d catch-ups, and %d were accepted", requests, catchUps, accepted)
		}
	})
}

func TestLocalToken(t *testing.T) {
	l := newListener(t)
	who, err := l.Authenticate(t.Context(), l.issue(t, 1, time.Hour))
	if _, ok := LocalToken(l.policy, &who); !ok {
		t.Fatalf("the token of this region was not found: %v", err)
	}
	who.Identity = &pb.Identity{Name: "visitor", Shared: &pb.SharedToken{Origin: "peer", Accessor: who.Credential.Accessor}}
	if _, ok := LocalToken(l.policy, &who); ok {
		t.Error("a token of another region was taken for the one of this region with its accessor")
	}
}

func TestTokens_FailuresAreLimitedPerAddress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, secure := newListener(t), credentials.TLSInfo{}
		valid, unknown := l.issue(t, 1, time.Hour), rbac.FormatToken(rbac.Entropy{9})
		var last error
		for range FailureBurst + 3 {
			last = l.call(t, "192.0.2.1", secure, unknown)
		}
		if !fault.Is(last, fault.Busy) || !strings.Contains(last.Error(), "not valid in this region") || l.catchUps != FailureBurst {
			t.Errorf("error = %v after %d waits, want busy after %d", last, l.catchUps, FailureBurst)
		}
		l.wantFailures(t, map[Reason]int64{ReasonUnknown: FailureBurst, ReasonLimited: 3})
		if err := l.call(t, "192.0.2.1", secure, valid); err != nil {
			t.Errorf("a valid token from the same address: %v", err)
		}
		limited := 0
		for i := range 100 { // 1 in 256 shares the bucket
			if fault.Is(l.call(t, fmt.Sprint("198.51.100.", i), secure, unknown), fault.Busy) {
				limited++
			}
		}
		if limited > 20 {
			t.Errorf("%d of 100 other addresses are limited", limited)
		}
		time.Sleep(time.Second)
		l.CatchUp = func(context.Context) error { l.issue(t, 9, time.Hour); return nil }
		if err := l.call(t, "192.0.2.1", secure, unknown); err != nil {
			t.Errorf("a token that another node has just created: %v", err)
		}
	})
}
