package upstream

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
	"supercluster/xds/ir"
)

// expectShares compares the share of each endpoint with its part of the sum of want.
func expectShares(t *testing.T, c *Cluster, tolerance float64, want ...float64) {
	t.Helper()
	const picks = 20_000
	got, sum := map[*Endpoint]float64{}, 0.0
	times(picks, func() { got[c.Pick(nil)] += 1.0 / picks })
	for _, w := range want {
		sum += w
	}
	for n, e := range c.endpoints {
		if math.Abs(got[e]-want[n]/sum) > tolerance || want[n] == 0 && got[e] > 0 {
			t.Fatalf("endpoint %d has a share of %.4f, want %.4f", n, got[e], want[n]/sum)
		}
	}
}

func weighted(r *rand.Rand, all []plan.Endpoint) []plan.Endpoint {
	for n := range all {
		all[n].Weight, all[n].Zone = 1+r.Uint32N(200), strconv.Itoa(9-n/3)
	}
	return all
}

const ejectAtOnce = `"breaker": {"failures": 1, "recovery": "600s"},`

func TestPick_SharesFollowWeightsAndHealth(t *testing.T) {
	for name, tolerance := range map[string]float64{"ROUND_ROBIN": 0.001, "LEAST_REQUEST": 0.025, "RANDOM": 0.025, "MAGLEV": 0.025, "RING_HASH": 0.06} {
		for seed := range uint64(10) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				r := rand.New(rand.NewPCG(seed, 0))
				c := start(t).put(ir.Cluster{}, ejectAtOnce+policy(name), weighted(r, undialed(1000, 1+r.IntN(8))), weighted(r, undialed(2000, 3)))
				want, serving := make([]float64, len(c.endpoints)), uint32(1)
				for n, e := range c.endpoints {
					if n < len(want)-1 && r.IntN(2) == 0 {
						e.Failed(StatusError(0))
					} else if serving = min(serving, e.priority.Load()); serving == e.priority.Load() {
						if want[n] = e.member.weight; name == "RANDOM" {
							want[n] = 1
						}
					}
				}
				expectShares(t, c, tolerance, want...)
			})
		}
	}
}

func TestPick_OverprovisioningAndPanic(t *testing.T) {
	f := start(t)
	c, m := f.put(ir.Cluster{}, ""), assignmentOf(undialed(1000, 2), undialed(2000, 1))
	m.Policy = nil
	mark := func(tier, n int, status corev3.HealthStatus) {
		m.Endpoints[tier].LbEndpoints[n].HealthStatus = status
		ok(t, f.PutEndpoints(m))
	}
	mark(0, 0, corev3.HealthStatus_DRAINING)
	expectShares(t, c, 0.001, 0, 1, 0)
	mark(0, 0, corev3.HealthStatus_UNHEALTHY)
	expectShares(t, c, 0.025, 0, 70, 30)
	mark(0, 1, corev3.HealthStatus_UNHEALTHY)
	mark(1, 0, corev3.HealthStatus_UNHEALTHY)
	equal(t, "without healthy endpoints", c.Pick(nil), nil)
	f.put(ir.Cluster{FailOpen: true}, "")
	expectShares(t, c, 0.025, 1, 1, 1)
	mark(1, 0, corev3.HealthStatus_HEALTHY)
	expectShares(t, c, 0.001, 0, 0, 1)
	equal(t, "without endpoints", f.put(ir.Cluster{FailOpen: true}, policy("MAGLEV"), nil).Pick(nil), nil)
}

func TestPick_LocalityWeights(t *testing.T) {
	all := undialed(1000, 3)
	all[2].Zone, all[2].Weight = "b", 800
	c := start(t).put(ir.Cluster{Splits: true}, ejectAtOnce+policy("RANDOM"), all)
	expectShares(t, c, 0.025, 1, 1, 8)
	c.endpoints[0].Failed(StatusError(0))
	expectShares(t, c, 0.001, 0, 2, 8)
}

func TestPick_LeastRequest(t *testing.T) {
	f, all := start(t), undialed(1000, 2)
	c := f.put(ir.Cluster{}, policy("LEAST_REQUEST"), all)
	times(9, c.endpoints[0].Begin)
	expectShares(t, c, 0.025, 1, 3)
	all[0].Weight = 200
	expectShares(t, f.put(ir.Cluster{}, policy("LEAST_REQUEST"), all), 0.001, 20, 100)
}

func TestPick_SlowStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const slow = `"balance": {"slow_start": "30s"}`
		f := start(t)
		f.put(ir.Cluster{}, slow, undialed(1000, 1))
		pass(time.Minute)
		c := f.put(ir.Cluster{}, slow, undialed(1000, 2))
		for _, want := range []float64{0.1, 0.5, 1, 1} {
			expectShares(t, c, 0.001, 1, want)
			pass(15 * time.Second)
		}
	})
}

func TestPick_Retries(t *testing.T) {
	for name, want := range map[string]string{"ROUND_ROBIN": "0011220011", "RANDOM": "0011220011", "RING_HASH": "0000", "MAGLEV": "0000"} {
		c := start(t).put(ir.Cluster{}, policy(name), undialed(1000, 4), undialed(2000, 4), undialed(3000, 4))
		for seed := range uint64(50) {
			choice, got := Choice{Hash: rand.NewPCG(seed, 0).Uint64(), Hashed: true, Reselect: 500, TriesPerPriority: 2}, ""
			for range want {
				e := c.Pick(&choice)
				equal(t, name+" repeats an endpoint", slices.Contains(choice.Tried, e), false)
				choice.Tried, got = append(choice.Tried, e), fmt.Sprint(got, e.priority.Load())
			}
			equal(t, name+" priorities", got, want)
		}
		equal(t, "an endpoint after all were tried", c.Pick(&Choice{Tried: c.endpoints}) != nil, true)
	}
}

const hashBootstrap = `{"static_resources": {"clusters": [%s], "listeners": [{
	"address": {"socket_address": {"address": "127.0.0.1", "port_value": %d}},
	"filter_chains": [{"filters": [{"name": "http", "typed_config": {
		"@type": "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "test",
		"http_filters": [{"name": "router", "typed_config": {"@type": "type.googleapis.com/envoy.extensions.filters.http.router.v3.Router"}}],
		"route_config": {"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": [{"match": {"prefix": "/"},
			"route": {"cluster_header": "cluster", "hash_policy": [{"header": {"header_name": "key"}}]}}]}]}}}]}]}]}}`
