package router

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"
	"unique"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/forward"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
	"supercluster/proxy/internal/variables"
	"supercluster/registry/policy"
	"supercluster/xds/routing"
)

// forwarding is the action that sends requests to a cluster.
type forwarding struct {
	clusters *upstream.Set
	// Either cluster or split is set.
	cluster unique.Handle[string]
	split   []share
	// filtered, if set, applies the policies and then sends to cluster.
	filtered filter.Next
	// stickySplit makes the hash select the share too.
	stickySplit bool
	hashes      []*routev3.RouteAction_HashPolicy
	// persistent is the name of the cookie that names an endpoint, or empty.
	persistent string
	rewrite    *rewrite
	host       variables.Template
	mirrors    []*routev3.RouteAction_RequestMirrorPolicy
	idle       time.Duration
	upgrades   []*routev3.RouteAction_UpgradeConfig
	policy     forward.Policy
}

// share is a cluster of a split. upTo is the sum of its weight and those before it.
type share struct {
	cluster string
	upTo    uint64
	filters []filter.Filter
}

func (c *compiler) forwarding(f *forwarding, m *routev3.RouteAction, edits *pb.BuiltinRoute, matched string, filters []filter.Filter) {
	*f = forwarding{
		clusters: c.clusters, cluster: unique.Make(m.GetCluster()), stickySplit: m.GetWeightedClusters().GetUseHashPolicy().GetValue(), hashes: m.GetHashPolicy(),
		rewrite: c.rewrite(matched, m.GetPrefixRewrite(), m.GetRegexRewrite(), edits.GetQuery()), host: c.template(edits.GetHostTemplate()),
		idle: message.DefaultIdleTimeout, policy: c.policy(m), mirrors: m.GetRequestMirrorPolicies(), upgrades: m.GetUpgradeConfigs(),
		persistent: edits.GetPersistentCookie(),
	}
	var total uint64
	for _, to := range m.GetWeightedClusters().GetClusters() {
		if weight := to.GetWeight().GetValue(); weight > 0 {
			total += uint64(weight)
			f.split = append(f.split, share{to.GetName(), total, slices.Concat(c.filters(to.GetTypedPerFilterConfig()), filters)})
		}
	}
	if len(filters) > 0 {
		f.filtered = filter.Chain(filters, f.toCluster)
	}
	if host := m.GetHostRewriteLiteral(); host != "" {
		f.host = variables.Template{{Text: host}}
	}
	if m.GetIdleTimeout() != nil {
		f.idle = m.GetIdleTimeout().AsDuration()
	} else if c.Sidecar {
		f.idle = 0
	}
}

func (f *forwarding) serve(q *message.Request) *message.Response {
	if f.idle != message.DefaultIdleTimeout {
		q.SetIdleTimeout(f.idle)
	}
	switch {
	case len(f.split) > 0:
		return f.toSplit(q)
	case f.filtered != nil:
		return f.filtered(q)
	}
	return f.toCluster(q)
}

// allows reports whether a client can switch to a protocol.
func (f *forwarding) allows(protocol string) bool {
	return policy.CanTunnel(protocol) && slices.ContainsFunc(f.upgrades, func(u *routev3.RouteAction_UpgradeConfig) bool {
		return u.GetUpgradeType() == policy.AnyUpgrade || strings.EqualFold(u.GetUpgradeType(), protocol)
	})
}

// switchIfOffered passes on the offer of another protocol. HTTP/2 has only extended CONNECT, which stands for a GET without a body.
func switchIfOffered(q *message.Request, to *upstream.Cluster) error {
	if q.Offer != "" && (!to.HTTP2() || q.Method == http.MethodGet && q.Body == nil) {
		return q.Switch()
	}
	return nil
}

func (f *forwarding) toCluster(q *message.Request) *message.Response {
	return f.send(q, f.cluster.Value(), forward.Destination{}, "")
}

// toSplit selects the backend first, because each has its own policies.
func (f *forwarding) toSplit(q *message.Request) *message.Response {
	hash, hashed, cookie := f.hash(q)
	to := forward.Destination{Hash: hash, Hashed: hashed}
	chosen := f.choose(to)
	if f.persistent != "" {
		chosen = cmp.Or(f.shareWith(func(c *upstream.Cluster) bool { return f.session(q, c) != nil }), chosen)
	}
	if q.Conn.LogsIn.Load() {
		chosen = cmp.Or(f.shareWith(func(c *upstream.Cluster) bool { return c.Login(q.Conn) != nil }), chosen)
	}
	if len(chosen.filters) == 0 {
		return f.send(q, chosen.cluster, to, cookie)
	}
	return filter.Chain(chosen.filters, func(q *message.Request) *message.Response { return f.send(q, chosen.cluster, to, cookie) })(q)
}

// send forwards a request. If a cookie has been created for it, to has its hash.
func (f *forwarding) send(q *message.Request, cluster string, to forward.Destination, cookie string) *message.Response {
	if to.Cluster = f.clusters.Get(cluster); to.Cluster == nil {
		return q.FailBecause(fmt.Errorf("%s: %w", cluster, upstream.ErrNoCluster), "NC", http.StatusServiceUnavailable, "")
	}
	if !f.edit(q) {
		return badRequest(q)
	}
	if err := switchIfOffered(q, to.Cluster); err != nil {
		return q.Aborted(err)
	}
	if cookie == "" {
		to.Hash, to.Hashed, cookie = f.hash(q) // as in Envoy, the changed request selects the endpoint
	}
	for _, m := range f.mirrors {
		mirror := forward.Mirror{Cluster: f.clusters.Get(m.GetCluster()), Authority: q.Authority}
		if mirror.Cluster == nil || !happens(m.GetRuntimeFraction().GetDefaultValue()) {
			continue
		}
		if !m.GetDisableShadowHostSuffixAppend() {
			name, port := routing.SplitPort(q.Authority)
			mirror.Authority = name + "-shadow" + port
		}
		to.Mirrors = append(to.Mirrors, mirror)
	}
	if f.persistent != "" {
		return f.sendPersistently(q, to, cookie)
	}
	res := forward.Send(q, to, &f.policy)
	if cookie != "" {
		res.Header.Add("set-cookie", cookie)
	}
	return res
}

// shareWith returns the first backend whose cluster has the login or the session of a client, or nil.
func (f *forwarding) shareWith(has func(*upstream.Cluster) bool) *share {
	var from uint64
	for n := range f.split {
		s := &f.split[n]
		if c := f.clusters.Get(s.cluster); s.upTo > from && c != nil && has(c) {
			return s
		}
		from = s.upTo
	}
	return nil
}

func (f *forwarding) choose(to forward.Destination) *share {
	point := to.Hash
	if !to.Hashed || !f.stickySplit {
		point = rand.Uint64()
	}
	point %= f.split[len(f.split)-1].upTo
	n := 0
	for f.split[n].upTo <= point {
		n++
	}
	return &f.split[n]
}

// edit sets the host and the target that the backend receives, and reports whether they are valid.
func (f *forwarding) edit(q *message.Request) bool {
	if host := f.host.Expand(q); host != "" {
		q.Header.Add("x-envoy-original-host", q.Authority)
		q.Authority = host
		if !routing.ValidAuthority(host) {
			return false
		}
	}
	if f.rewrite == nil {
		q.Target = q.OriginalTarget
		return true
	}
	q.Header.Add("x-envoy-original-path", q.Target)
	q.Target = f.rewrite.target(q)
	return routing.ValidTarget(q.Target)
}

func happens(p *typev3.FractionalPercent) bool {
	wholes := [...]uint32{typev3.FractionalPercent_HUNDRED: 100, typev3.FractionalPercent_TEN_THOUSAND: 10_000, typev3.FractionalPercent_MILLION: 1_000_000}
	return p == nil || rand.Uint32N(wholes[p.GetDenominator()]) < p.GetNumerator()
}
