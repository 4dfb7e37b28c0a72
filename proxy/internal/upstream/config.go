package upstream

import (
	"cmp"
	"net"
	"syscall"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	preservev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/header_formatters/preserve_case/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"

	"supercluster/proxy/internal/certs"
	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
)

// config is the immutable form of a cluster's message. Unset fields have Envoy's defaults.
type config struct {
	inline *assignment // nil with EDS
	dns    dnsConfig
	// original is set if the endpoint is the address that the client dialed. originalPort replaces its port, unless it is 0.
	original     bool
	originalPort uint16

	policy       clusterv3.Cluster_LbPolicy
	byLocality   bool
	panicPercent float64
	slowStart    time.Duration

	maxConnections, maxPending, maxRequests, maxRetries int64
	retryPercent                                        float64 // negative without a budget
	queue                                               queueConfig

	outliers      outlierConfig
	sidecarErrors bool // only the responses that a sidecar marks count as failures
	shedding      shedConfig
	check         *check
	closeSessions bool
	keepCase      bool

	connectTimeout time.Duration
	options        connOptions
	transports     map[string]*transport // by label; "" is the default
	secrets        []string
}

// connOptions are the settings that a connection keeps for its lifetime, other than its transport.
type connOptions struct {
	http2, private bool
	idleTimeout    time.Duration
	keepalive      net.KeepAliveConfig
	userTimeout    int // milliseconds
}

func parseCluster(m *clusterv3.Cluster, secrets *certs.Store) (*config, error) {
	if err := validate(m); err != nil {
		return nil, err
	}
	cfg := &config{}
	_, cfg.secrets = Needs(m)
	return cfg, cmp.Or(
		cfg.parseDiscovery(m), cfg.parseBalancing(m), cfg.parseBounds(m.GetCircuitBreakers()), cfg.parseOutliers(m.GetOutlierDetection()),
		cfg.parseSockets(m), cfg.parseHTTP(m), cfg.parseTransports(m, secrets), cfg.parseCheck(m), cfg.parseQueue(m),
	)
}

func (cfg *config) parseDiscovery(m *clusterv3.Cluster) (err error) {
	switch {
	case m.GetType() == clusterv3.Cluster_ORIGINAL_DST || m.GetLbPolicy() == clusterv3.Cluster_CLUSTER_PROVIDED:
		return cfg.parseOriginal(m)
	case m.GetType() == clusterv3.Cluster_EDS && m.GetLoadAssignment() == nil:
		return nil
	case m.GetClusterType() == nil && m.GetType() == clusterv3.Cluster_STATIC && m.GetLoadAssignment() != nil &&
		m.GetEdsClusterConfig() == nil:
		cfg.inline, err = parseAssignment(m.GetLoadAssignment(), false)
		return err
	case m.GetClusterType() == nil || m.GetEdsClusterConfig() != nil:
		return unsupported("this form of discovery type %s", m.GetType())
	}
	if cfg.dns, err = parseDNS(m.GetClusterType().GetTypedConfig()); err != nil {
		return err
	}
	cfg.inline, err = parseAssignment(m.GetLoadAssignment(), true)
	return err
}

func (cfg *config) parseBalancing(m *clusterv3.Cluster) error {
	switch cfg.policy = m.GetLbPolicy(); cfg.policy {
	case clusterv3.Cluster_ROUND_ROBIN:
		cfg.slowStart = m.GetRoundRobinLbConfig().GetSlowStartConfig().GetSlowStartWindow().AsDuration()
	case clusterv3.Cluster_LEAST_REQUEST:
		cfg.slowStart = m.GetLeastRequestLbConfig().GetSlowStartConfig().GetSlowStartWindow().AsDuration()
	case clusterv3.Cluster_RANDOM, clusterv3.Cluster_RING_HASH, clusterv3.Cluster_MAGLEV, clusterv3.Cluster_CLUSTER_PROVIDED:
	default:
		return unsupported("lb_policy %s", cfg.policy)
	}
	common := m.GetCommonLbConfig()
	cfg.byLocality = common.GetLocalityWeightedLbConfig() != nil
	cfg.panicPercent = percentOr(common.GetHealthyPanicThreshold(), 50)
	if common.GetUpdateMergeWindow().AsDuration() != 0 {
		return unsupported("update_merge_window")
	}
	return nil
}

func (cfg *config) hashes() bool {
	return cfg.policy == clusterv3.Cluster_RING_HASH || cfg.policy == clusterv3.Cluster_MAGLEV
}

// only returns the element of a repeated field that may have at most one, or the zero value.
func only[T any](field string, all []T) (one T, err error) {
	if len(all) > 1 {
		return one, unsupported("more than one element in %s", field)
	}
	if len(all) == 1 {
		one = all[0]
	}
	return one, nil
}

func (cfg *config) parseBounds(m *clusterv3.CircuitBreakers) error {
	t, err := only("thresholds", m.GetThresholds())
	cfg.maxConnections, cfg.maxPending = numberOr(t.GetMaxConnections(), 1024), numberOr(t.GetMaxPendingRequests(), 1024)
	cfg.maxRequests, cfg.maxRetries = numberOr(t.GetMaxRequests(), 1024), numberOr(t.GetMaxRetries(), 3)
	cfg.retryPercent = -1
	if budget := t.GetRetryBudget(); budget != nil {
		cfg.retryPercent = percentOr(budget.GetBudgetPercent(), 20)
	}
	return err
}

func (cfg *config) parseSockets(m *clusterv3.Cluster) error {
	if limit := numberOr(m.GetPerConnectionBufferLimitBytes(), envoyconf.BufferLimit); limit != envoyconf.BufferLimit {
		return unsupported("a buffer limit of %d bytes", limit)
	}
	cfg.connectTimeout = durationOr(m.GetConnectTimeout(), 5*time.Second)
	cfg.options.private = m.GetConnectionPoolPerDownstreamConnection()
	if k := m.GetUpstreamConnectionOptions().GetTcpKeepalive(); k != nil {
		cfg.options.keepalive = net.KeepAliveConfig{ // a negative value keeps the kernel's default
			Enable:   true,
			Idle:     time.Duration(numberOr(k.GetKeepaliveTime(), -1)) * time.Second,
			Interval: time.Duration(numberOr(k.GetKeepaliveInterval(), -1)) * time.Second,
			Count:    int(numberOr(k.GetKeepaliveProbes(), -1)),
		}
	}
	for _, o := range m.GetUpstreamBindConfig().GetSocketOptions() {
		if o.GetLevel() != syscall.IPPROTO_TCP || o.GetName() != tcpUserTimeout {
			return unsupported("socket option %d at level %d", o.GetName(), o.GetLevel())
		}
		cfg.options.userTimeout = int(o.GetIntValue())
	}
	return nil
}

func (cfg *config) parseHTTP(m *clusterv3.Cluster) error {
	var o httpv3.HttpProtocolOptions
	for name, packed := range m.GetTypedExtensionProtocolOptions() {
		if name != httpOptions {
			return unsupported("protocol options %q", name)
		}
		if err := unpack(packed, &o); err != nil {
			return err
		}
	}
	cfg.options.http2 = o.GetExplicitHttpConfig().GetHttp2ProtocolOptions() != nil
	cfg.options.idleTimeout = durationOr(o.GetCommonHttpProtocolOptions().GetIdleTimeout(), time.Hour)
	if cfg.options.idleTimeout <= 0 {
		return unsupported("a disabled idle_timeout")
	}
	if format := o.GetExplicitHttpConfig().GetHttpProtocolOptions().GetHeaderKeyFormat(); format != nil {
		if err := unpack(format.GetStatefulFormatter().GetTypedConfig(), &preservev3.PreserveCaseFormatterConfig{}); err != nil {
			return err
		}
		cfg.keepCase = true
	}
	if d := o.GetOutlierDetection(); d != nil {
		h := d.GetErrorMatcher().GetHttpResponseHeadersMatch().GetHeaders()
		if len(h) != 1 || h[0].GetName() != resources.FailureHeader || !h[0].GetPresentMatch() {
			return unsupported("an error_matcher other than the presence of %s", resources.FailureHeader)
		}
		cfg.sidecarErrors = true
	}
	return cfg.parseFilters(o.GetHttpFilters())
}
