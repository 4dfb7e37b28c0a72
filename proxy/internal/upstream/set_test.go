package upstream

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/certs"
	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testca"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func TestParse_AcceptsWhatTheServerGenerates(t *testing.T) {
	ca := pemOf(testca.New())
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		flip := func() bool { return r.IntN(2) == 0 }
		c := ir.Cluster{
			Protocol: oneOf(r, pb.Protocol_PROTOCOL_HTTP, pb.Protocol_PROTOCOL_HTTP2, pb.Protocol_PROTOCOL_GRPC, pb.Protocol_PROTOCOL_TCP),
			Sidecars: flip(), Private: flip(), Backups: flip(), FailOpen: flip(), Splits: flip(), ProxyProtocol: pb.ProxyProtocol(r.IntN(3)),
			TLS:      oneOf(r, nil, &pb.BackendTLS{InsecureSkipVerify: true}, &pb.BackendTLS{Ca: ca, Name: "::1", Certificate: "/c", Key: "/k"}),
			Peer:     oneOf(r, nil, &ir.Peer{ServerName: "web", IDs: []string{"spiffe://east/web"}}),
			Resolved: oneOf(r, nil, planOf([]plan.Endpoint{named("web.test"), {Socket: "/web"}})),
		}
		m := clusterOf(c, strings.Join([]string{
			oneOf(r, policy("MAGLEV"), policy("RANDOM"), policy("RING_HASH"), `"balance": {"slow_start": "1s"}`,
				`"balance": {"policy": "BALANCE_POLICY_LEAST_REQUEST", "slow_start": "1s"}`),
			oneOf(r, `"breaker": {}`, `"breaker": {"ratio": 100, "probe": "PROBE_GRADUAL"}`, `"outliers": {"ignore_responses": true}`, `"outliers": {"failures": 2}`),
			oneOf(r, `"retry": {"budget": 20}`, `"bounds": {"connections": 1, "pending": 1, "requests": 1}`),
			`"proxy_check": ` + oneOf(r, `{}`, `{"type": "CHECK_TYPE_GRPC", "path": "a", "plaintext": true}`,
				`{"type": "CHECK_TYPE_TCP", "send": "a", "expect_body": "b", "close_connections": true}`,
				`{"type": "CHECK_TYPE_HTTP", "port": "admin", "method": "POST", "headers": {"a": "5%"}, "expect_body": "b"}`, `{"type": "CHECK_TYPE_HTTP"}`),
		}, ","))
		if _, err := parseCluster(m, certs.NewStore()); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		eds, secrets := Needs(m)
		equal(t, "needs EDS", eds, c.Resolved == nil)
		equal(t, "needs roots", slices.Contains(secrets, resources.RootsSecret), c.Peer != nil)
		equal(t, "needs files", slices.ContainsFunc(secrets, resources.HasFiles), c.TLS.GetCertificate() != "")
	}
}

func TestPut_RejectsTheRest(t *testing.T) {
	f := start(t)
	c := f.put(ir.Cluster{}, "", undialed(1000, 1))
	before := c.config.Load()
	const socket = `{"name": "a", "typed_config": {"@type": "type.googleapis.com/` + socketTypes
	for want, change := range map[string]string{
		"lb_subset_config":     `"lb_subset_config": {}`,
		"CLUSTER_PROVIDED":     `"lb_policy": "CLUSTER_PROVIDED"`,
		"ORIGINAL_DST":         `"type": "ORIGINAL_DST"`,
		"success rate":         `"outlier_detection": {"enforcing_success_rate": 5}`,
		"socket option":        `"upstream_bind_config": {"socket_options": [{"level": 1, "name": 2, "int_value": 1}]}`,
		"allow_renegotiation":  `"transport_socket": ` + socket + `tls.v3.UpstreamTlsContext", "allow_renegotiation": true}}`,
		"DownstreamTlsContext": `"transport_socket": ` + socket + `tls.v3.DownstreamTlsContext"}}`,
		"without mutual TLS":   `"transport_socket_matches": [{"name": "mesh", "match": {"mesh": true}}]`,
		"allow_connect": `"typed_extension_protocol_options": {"` + httpOptions + `": {"@type": "type.googleapis.com/` + httpOptions +
			`", "explicit_http_config": {"http2_protocol_options": {"allow_connect": true}}}}`,
	} {
		m, extra := clusterOf(ir.Cluster{}, ""), &clusterv3.Cluster{}
		ok(t, protojson.Unmarshal([]byte("{"+change+"}"), extra))
		proto.Merge(m, extra)
		if err := f.Put(m); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error about %s", err, want)
		}
	}
	a := assignmentOf(undialed(2000, 1))
	a.Endpoints[0].Priority = priorities
	equal(t, "priority rejected", f.PutEndpoints(a) != nil, true)
	equal(t, "configuration", c.config.Load(), before)
	equal(t, "endpoint", c.Pick(nil).Address(), "127.0.0.1:1000")
}

func TestSet_IdleClustersHaveNoGoroutines(t *testing.T) {
	f, m, a := start(t), clusterOf(ir.Cluster{}, policy("MAGLEV")), assignmentOf(undialed(1000, 3))
	before := runtime.NumGoroutine()
	for n := range 2000 {
		m.Name, a.ClusterName = strconv.Itoa(n), strconv.Itoa(n)
		ok(t, errors.Join(f.Put(m), f.PutEndpoints(a)))
	}
	equal(t, "more goroutines", runtime.NumGoroutine() > before+10, false)
	other := f.Get("0")
	other.mu.Lock() // a change that visited it would block
	defer other.mu.Unlock()
	f.put(ir.Cluster{}, "", undialed(1000, 1))
	equal(t, "warm", f.Warm("web"), true)
	f.Remove("web")
	equal(t, "removed cluster", f.Get("web"), nil)
}

func TestCluster_BoundsAndLoad(t *testing.T) {
	f := start(t)
	c := f.put(ir.Cluster{}, `"bounds": {"requests": 50}, "retry": {"budget": 20}`, undialed(1000, 2))
	retries := func() (n int) {
		for c.BeginRetry() {
			n++
		}
		times(n, c.EndRetry)
		return n
	}
	equal(t, "retries without requests", retries(), 3)
	times(50, func() { ok(t, c.Begin()); c.Pick(nil).Begin() })
	equal(t, "retries", retries(), 10)
	equal(t, "request 51", c.Begin(), ErrOverflow)
	c.End()
	ok(t, c.Begin())
	times(2, func() { c.endpoints[0].End(false) })
	c.endpoints[1].End(true)
	for n, want := range [][5]uint64{{50, 2, 1, 47, 1}, {0, 0, 0, 47, 0}} {
		report := f.Load([]string{"missing", "web"}, n == 0)[0]
		l := report.GetUpstreamLocalityStats()[0]
		equal(t, "load", [5]uint64{l.TotalIssuedRequests, l.TotalSuccessfulRequests, l.TotalErrorRequests, l.TotalRequestsInProgress, report.TotalDroppedRequests}, want)
	}
}

func named(host string) plan.Endpoint {
	return plan.Endpoint{Host: host, Addr: netip.AddrPortFrom(netip.Addr{}, 80)}
}

func TestDNS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, answers := start(t), make(chan any)
		f.lookup = func(context.Context, dnsConfig, string) (all []netip.Addr, _ error) {
			answer := <-answers
			if err, failed := answer.(error); failed {
				return nil, err
			}
			for ip := range strings.FieldsSeq(answer.(string)) {
				all = append(all, netip.MustParseAddr(ip))
			}
			return all, nil
		}
		f.put(ir.Cluster{}, "", undialed(1000, 1))
		c := f.put(ir.Cluster{Resolved: planOf([]plan.Endpoint{named("web.test")})}, "")
		equal(t, "warm before the first answer", f.Warm("web"), false)
		equal(t, "endpoint before the first answer", c.Pick(nil).Address(), "127.0.0.1:1000")
		for _, step := range [][2]any{
			{"127.0.0.3 ::1 127.0.0.2 127.0.0.2", "127.0.0.2:80 127.0.0.3:80"},
			{"::1", "[::1]:80"},
			{&net.DNSError{IsTimeout: true}, "[::1]:80"},
			{&net.DNSError{IsNotFound: true}, ""},
		} {
			answers <- step[0]
			synctest.Wait()
			equal(t, "warm", f.Warm("web"), true)
			var got []string
			for _, e := range c.endpoints {
				got = append(got, e.Address())
			}
			equal[any](t, "endpoints", strings.Join(got, " "), step[1])
		}
		f.Remove("web")
		pass(time.Minute) // another lookup would never return
	})
}
