//go:build integration

package upstream

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/encoding/protojson"

	"supercluster/registry/plan"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
)

func TestPick_HashesLikeEnvoy(t *testing.T) {
	envoy := need.Program(t, "make tools", procs.FindEnvoy("", "../../.."), "envoy")
	var all []plan.Endpoint
	for range 9 {
		all = append(all, serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Endpoint", fmt.Sprint(r.Context().Value(http.LocalAddrContextKey)))
		})...)
	}
	f, port := start(t), must(procs.FreePorts(1))[0]
	var clusters []string
	for seed := range uint64(10) {
		if seed >= 2 {
			weighted(rand.New(rand.NewPCG(seed, 0)), all)
		}
		m, a := clusterOf(ir.Cluster{}, policy([]string{"RING_HASH", "MAGLEV"}[seed%2])), assignmentOf(all[:7], all[7:])
		if seed >= 4 { // some keys move to the second priority
			a.Policy = nil
			a.Endpoints[0].LbEndpoints[0].HealthStatus = corev3.HealthStatus_DRAINING
			a.Endpoints[0].LbEndpoints[1].HealthStatus = corev3.HealthStatus_UNHEALTHY
			a.Endpoints[2].LbEndpoints[0].HealthStatus = corev3.HealthStatus_UNHEALTHY
		}
		if seed >= 8 {
			m.CommonLbConfig = clusterOf(ir.Cluster{Splits: true}, policy("RANDOM")).GetCommonLbConfig()
		}
		m.Name, a.ClusterName, m.UpstreamBindConfig = fmt.Sprint(seed), fmt.Sprint(seed), nil
		ok(t, errors.Join(f.PutEndpoints(a), f.Put(m)))
		m.ClusterDiscoveryType, m.EdsClusterConfig, m.LoadAssignment = nil, nil, a
		clusters = append(clusters, protojson.Format(m))
	}
	procs.RunEnvoy(t, envoy, fmt.Sprintf(hashBootstrap, strings.Join(clusters, ","), port))
	client := &http.Client{Transport: &http.Transport{}, Timeout: patience}
	ask := func(cluster, key string) string {
		req := must(http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprint("http://127.0.0.1:", port), nil))
		req.Header = http.Header{"Cluster": {cluster}, "Key": {key}}
		resp, err := client.Do(req)
		if err != nil {
			return ""
		}
		ok(t, resp.Body.Close())
		return resp.Header.Get("Endpoint")
	}
	wait.For(t, time.Minute, "Envoy", func() bool { return ask("0", "x") != "" })
	for n := range 600 {
		name, key := strconv.Itoa(n%len(clusters)), strconv.Itoa(n)
		equal(t, "cluster "+name+", key "+key, f.Get(name).Pick(&Choice{Hash: xxhash.Sum64String(key), Hashed: true}).Address(), ask(name, key))
	}
}
