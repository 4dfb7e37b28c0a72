package limits

import (
	"math"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

func TestProxyLeases(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, daily := newRegion(t), rateOf(9000, 24*time.Hour)
		k := keyOf([]byte("a"), []byte(daily.String()))
		ask := func(proxy int, a *pb.TokenAsk) *pb.CounterGrant {
			a.Rule, a.Key = daily.String(), k[:]
			out, err := r.node(proxy).grantTokens(t.Context(), &pb.TokenAsks{Holder: uint64(proxy), Asks: []*pb.TokenAsk{a}})
			if err != nil {
				t.Fatal(err)
			}
			return out.GetGrants()[0]
		}
		var held [30]uint32
		for range 2 {
			var sum uint32
			for proxy := range held {
				held[proxy] = ask(proxy, &pb.TokenAsk{Need: 1, Lease: new(uint32(500)), Returned: held[proxy]}).GetLeased()
				sum += held[proxy]
			}
			if sum != 90 {
				t.Errorf("the proxies hold %d tokens, want 1%% of the rate", sum)
			}
		}
		for proxy, n := range held {
			if ask(proxy, &pb.TokenAsk{Lease: new(uint32(0)), Returned: 5000}); n != 3 {
				t.Errorf("proxy %d held %d tokens, want an equal part", proxy, n)
			}
		}
		if level := ask(0, &pb.TokenAsk{Need: 8945, Overdraft: 10}).GetLevel(); math.Round(level) != -5 {
			t.Errorf("the level is %v, want -5: proxies can return only what they have leased", level)
		}
		if v := r.request(r.node(1), "a", daily); v.admitted || v.remaining != 0 {
			t.Errorf("Envoy gets %+v from an overdrawn bucket", v)
		}
	})
}

func TestProxyLeases_BadInput(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, text, k := newRegion(t).node(0), rateOf(1, time.Second).String(), make([]byte, 16)
		for a, want := range map[*pb.TokenAsk]fault.Kind{
			{Rule: text, Key: k[1:]}:                    fault.Invalid,
			{Rule: text, Key: k, Overdraft: math.NaN()}: fault.Invalid,
			{Rule: text, Key: k, Overdraft: 3601}:       fault.Invalid,
			{Rule: "acme;n;p;0;0;1;;", Key: k}:          fault.Invalid,
			{Rule: "other" + text, Key: k}:              fault.Denied,
		} {
			if _, err := s.grantTokens(t.Context(), &pb.TokenAsks{Asks: []*pb.TokenAsk{a}}); fault.KindOf(err) != want {
				t.Errorf("%v: %v, want %v", a, err, want)
			}
		}
	})
}
