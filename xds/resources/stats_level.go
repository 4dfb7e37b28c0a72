package resources

import (
	"slices"

	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/internal/fault"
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
