package resources

import (
	"iter"
	"slices"
	"time"

	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// MetadataStats is the key of node.metadata with the name of a StatsLevel.
const MetadataStats = "sc.stats"

// StatsLevel is the finest level at which an edge proxy counts requests.
type StatsLevel uint8

// The levels, from the most detailed to the cheapest.
const (
	StatsRoutes StatsLevel = iota
	// StatsServices omits the statistics of routes. Envoy creates them again for all routes whenever one
	// changes, which is more than half of the cost of that change.
	StatsServices
	// StatsListeners also omits the statistics of services.
	StatsListeners
)

var statsLevels = []string{StatsRoutes: "routes", StatsServices: "services", StatsListeners: "listeners"}

// ParseStatsLevel parses the level of a proxy with a role. Empty means StatsRoutes. Only an edge has
// another one: the service graph depends on the statistics of sidecars.
func ParseStatsLevel(field, text string, role ir.Role) (StatsLevel, error) {
	level := slices.Index(statsLevels, text)
	switch {
	case text == "":
		return StatsRoutes, nil
	case role != ir.RoleEdge:
		return 0, fault.Field(field, "is only valid for an edge proxy")
	case level < 0:
		return 0, fault.Field(field, "%.64q is not a valid level: use routes, services or listeners", text)
	}
	return StatsLevel(level), nil //nolint:gosec // an index of statsLevels
}

// kept returns the patterns of the stats that an Envoy keeps.
func (l StatsLevel) kept() []string {
	switch l {
	case StatsListeners:
		return []string{processStats}
	case StatsServices:
		return []string{serviceStats, processStats}
	default:
		return []string{serviceStats, routeStats, processStats}
	}
}

// router stops the router of a listener from looking up stats that the bootstrap rejects anyway.
func (l StatsLevel) router(m *hcmv3.HttpConnectionManager) error {
	if l != StatsListeners {
		return nil
	}
	last := m.GetHttpFilters()[len(m.GetHttpFilters())-1]
	var router routerv3.Router
	if err := last.GetTypedConfig().UnmarshalTo(&router); err != nil {
		return err
	}
	router.DynamicStats = wrapperspb.Bool(false)
	packed, err := envoyconf.Pack(&router)
	last.ConfigType = &hcmv3.HttpFilter_TypedConfig{TypedConfig: packed}
	return err
}

// MetadataStatsInterval is the key of node.metadata that repeats stats_flush_interval, if that is not DefaultStatsInterval.
const MetadataStatsInterval = "sc.stats-interval"

// The range of the time between two reports of an Envoy's statistics.
const (
	// DefaultStatsInterval is also the shortest.
	DefaultStatsInterval = 5 * time.Second
	// MaxStatsInterval is well below the 30 s of silence after which servers of every release end a stream.
	MaxStatsInterval = 20 * time.Second
)

// reportsPerSecond is the rate that the sidecars of a region should not exceed together.
const reportsPerSecond = 500

// SidecarStatsInterval returns the interval for a new sidecar in a region with these services. It counts registered sidecars
// instead of connected ones, so that all servers agree, also while a fleet starts or reconnects.
func SidecarStatsInterval(services iter.Seq[*registry.ServiceView]) time.Duration {
	interval, sidecars := DefaultStatsInterval, 0
	for s := range services {
		for sidecars += s.LocalMesh.Sidecars; sidecars > reportsPerSecond*int(interval/time.Second); {
			if interval += DefaultStatsInterval; interval == MaxStatsInterval {
				return interval
			}
		}
	}
	return interval
}

// CheckStatsInterval validates the interval for a bootstrap.
func CheckStatsInterval(field string, interval time.Duration) error {
	if interval < DefaultStatsInterval || interval > MaxStatsInterval || interval%time.Second != 0 {
		return fault.Field(field, "%s is not a whole number of seconds from %s to %s", interval, DefaultStatsInterval, MaxStatsInterval)
	}
	return nil
}

// StatsIntervalOf returns the valid interval that is closest to a value of MetadataStatsInterval.
func StatsIntervalOf(text string) time.Duration {
	interval, _ := time.ParseDuration(text) // zero if it is absent or malformed
	return min(max(interval, DefaultStatsInterval), MaxStatsInterval)
}
