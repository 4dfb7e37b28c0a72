package router

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"time"
	"unique"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/proxy/forward"
	"supercluster/internal/proxy/message"
	"supercluster/internal/proxy/upstream"
)

// forwarding is the action that sends requests to a cluster.
type forwarding struct {
	clusters *upstream.Set
	// Either cluster or split is set.
	cluster unique.Handle[string]
	split   []share
	// stickySplit makes the hash select the share too.
	stickySplit bool
	hashes      []*routev3.RouteAction_HashPolicy
	rewrite     *rewrite
	host        template
	mirror      *routev3.RouteAction_RequestMirrorPolicy
	idle        time.Duration
	policy      forward.Policy
}

// share is a cluster of a split. upTo is the sum of its weight and those before it.
type share struct {
	cluster string
	upTo    uint64
}

func (c *compiler) forwarding(m *routev3.RouteAction, edits *pb.BuiltinRoute, matched string) forwarding {
	f := forwarding{
		clusters: c.clusters, cluster: unique.Make(m.GetCluster()), stickySplit: m.GetWeightedClusters().GetUseHashPolicy().GetValue(), hashes: m.GetHashPolicy(),
		rewrite: c.rewrite(matched, m.GetPrefixRewrite(), m.GetRegexRewrite(), edits.GetQuery()), host: c.template(edits.GetHostTemplate()),
		idle: message.DefaultIdleTimeout, policy: c.policy(m),
	}
	var total uint64
	for _, to := range m.GetWeightedClusters().GetClusters() {
		if weight := to.GetWeight().GetValue(); weight > 0 {
			total += uint64(weight)
			f.split = append(f.split, share{to.GetName(), total})
		}
	}
	if host := m.GetHostRewriteLiteral(); host != "" {
		f.host = template{{Text: host}}
	}
	if m.GetIdleTimeout() != nil {
		f.idle = m.GetIdleTimeout().AsDuration()
	}
	for n, mirror := range m.GetRequestMirrorPolicies() {
		if f.mirror = mirror; n > 0 {
			c.fail(errors.New("the built-in proxy supports only one mirror"))
		}
	}
	return f
}

func (f *forwarding) serve(q query) *message.Response {
	var to forward.Destination
	var cookie string
	to.Hash, to.Hashed, cookie = f.hash(q)
	if to.Cluster = f.clusters.Get(f.choose(to)); to.Cluster == nil {
		return q.Fail("NC", http.StatusServiceUnavailable, "")
	}
	target, authority := q.Target, q.Authority
	if !f.edit(q) {
		return badRequest(q.Request)
	}
	if cookie == "" && (q.Target != target || q.Authority != authority) {
		to.Hash, to.Hashed, _ = f.hash(q) // as in Envoy, the rewritten request selects the endpoint
	}
	if f.mirror != nil && happens(f.mirror.GetRuntimeFraction().GetDefaultValue()) {
		to.Mirror, to.MirrorAuthority = f.clusters.Get(f.mirror.GetCluster()), q.Authority
		if name, port := splitPort(q.Authority); !f.mirror.GetDisableShadowHostSuffixAppend() {
			to.MirrorAuthority = name + "-shadow" + port
		}
	}
	if f.idle != message.DefaultIdleTimeout {
		q.SetIdleTimeout(f.idle)
	}
	res := forward.Send(q.Request, to, &f.policy)
	if cookie != "" {
		res.Header.Add("set-cookie", cookie)
	}
	return res
}

func (f *forwarding) choose(to forward.Destination) string {
	if len(f.split) == 0 {
		return f.cluster.Value()
	}
	point := to.Hash
	if !to.Hashed || !f.stickySplit {
		point = rand.Uint64()
	}
	point %= f.split[len(f.split)-1].upTo
	n := 0
	for f.split[n].upTo <= point {
		n++
	}
	return f.split[n].cluster
}

// edit sets the host and the target that the backend receives, and reports whether they are valid.
func (f *forwarding) edit(q query) bool {
	if host := f.host.expand(q); host != "" {
		q.Header.Add("x-envoy-original-host", q.Authority)
		if q.Authority = host; !validAuthority(host) {
			return false
		}
	}
	if f.rewrite == nil {
		q.Target = q.OriginalTarget
		return true
	}
	q.Header.Add("x-envoy-original-path", q.Target)
	q.Target = f.rewrite.target(q)
	return validTarget(q.Target, true)
}

func happens(p *typev3.FractionalPercent) bool {
	wholes := [...]uint32{typev3.FractionalPercent_HUNDRED: 100, typev3.FractionalPercent_TEN_THOUSAND: 10_000, typev3.FractionalPercent_MILLION: 1_000_000}
	return p == nil || rand.Uint32N(wholes[p.GetDenominator()]) < p.GetNumerator()
}
