package resources

import (
	"math"
	"net/netip"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"supercluster/registry/plan"
	"supercluster/xds/envoyconf"
)

func TestEncodedEndpoints_GiveTheBytesOfMessages(t *testing.T) {
	var all []*plan.Endpoint
	for _, address := range []string{"10.0.0.1:0", "10.0.0.1:127", "[::1]:128", "[2001:db8:aaaa:bbbb:cccc:dddd:eeee:ffff]:65535"} {
		for n, weight := range []uint32{0, 1, 127, 128, math.MaxUint32} {
			all = append(all, &plan.Endpoint{Addr: netip.MustParseAddrPort(address), Weight: weight, Mutual: n%2 == 0})
		}
	}
	for n, m := range encodedEndpoints(all) {
		want := envoyconf.Deterministic(new(endpointMessage).of(*all[n], corev3.HealthStatus_HEALTHY, false))
		if got := envoyconf.Deterministic(m); got != want {
			t.Errorf("%+v:\n got %x\nwant %x", all[n], got, want)
		}
	}
}
