package resources

import (
	"strings"
	"time"

	"supercluster/xds/envoyconf"
	"supercluster/xds/naming"
)

// Figure is what a stat of Envoy counts.
type Figure uint8

// The figures that leave a proxy.
const (
	Answers1xx Figure = iota // counters of answers by the class of their status
	Answers2xx
	Answers3xx
	Answers4xx
	Answers5xx
	AnswerTime        // histogram in ms
	ActiveRequests    // gauge
	ActiveConnections // gauge
	Ejected           // gauge: endpoints that get no requests for some seconds, since they failed
)

// figures are the last parts of their names in Envoy.
var figures = map[string]Figure{
	"upstream_rq_1xx": Answers1xx, "upstream_rq_2xx": Answers2xx, "upstream_rq_3xx": Answers3xx, "upstream_rq_4xx": Answers4xx,
	"upstream_rq_5xx": Answers5xx, "upstream_rq_time": AnswerTime, "upstream_rq_active": ActiveRequests,
	"upstream_cx_active": ActiveConnections, "ejections_active": Ejected,
}

// FigureBounds are the upper bounds of the buckets of AnswerTime in ms; one more has what took longer. API clients know them.
var FigureBounds = [...]float64{0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000, 30_000}

// These patterns match the names of all stats that an Envoy keeps, and so sends. Those of clusters have no dot: behind one Envoy counts the same
// requests again, by zone for instance. The last ones are of Envoy itself, some 5 KB in all, for who reads its admin interface.
const (
	serviceStats = `cluster\.[^.]+\.(upstream_rq_([1-5]xx|time|active)|upstream_cx_active|outlier_detection\.ejections_active)`
	routeStats   = `vhost\..+\.route\.[^.]+\.upstream_rq_([1-5]xx|time)`
	processStats = `(server|listener|http)\..+`
)

// statName returns what a cluster is called in Envoy's stats instead of its name, if that has dots: these separate the parts of a stat.
func statName(cluster string) string {
	if !strings.Contains(cluster, ".") {
		return ""
	}
	return strings.ReplaceAll(cluster, ".", "/")
}

// ParseFigure reads the name of a stat: the service or route that it is of. false: it is none of the figures, or one of the connections to
// the servers.
func ParseFigure(stat string) (of string, route bool, f Figure, ok bool) {
	scope, rest, _ := strings.Cut(stat, ".")
	end := strings.LastIndexByte(rest, '.')
	if end < 0 {
		return "", false, 0, false
	}
	f, ok = figures[rest[end+1:]]
	of = strings.TrimSuffix(rest[:end], ".outlier_detection")
	switch scope {
	case "cluster":
		return of, false, f, ok && of != envoyconf.ServerClusterName && !strings.Contains(of, ".")
	case "vhost":
		const mark = ".route."
		at := strings.LastIndex(of, mark) // a host may have it, too
		if at < 0 {
			return "", false, 0, false
		}
		return of[at+len(mark):], true, f, ok
	}
	return "", false, 0, false
}

// ParseSent reads the name of a stat that counts the answers of one class that the clients of a listener got. false: it is another one, or
// of the admin interface.
func ParseSent(stat string) (Figure, bool) {
	rest, ok := strings.CutPrefix(stat, "http.")
	if !ok || !strings.HasSuffix(rest, "xx") {
		return 0, false
	}
	listener, class, _ := strings.Cut(rest, ".downstream_rq_")
	f, ok := figures["upstream_rq_"+class]
	return f, ok && listener != "admin" && listener != SecondPassStats
}

// ParseService reads who a figure of a service is of. What goes to its instances in one region counts for the service.
func ParseService(of string) (service, namespace, port string, ok bool) {
	name, _, _ := strings.Cut(strings.ReplaceAll(of, "/", "."), "@")
	if name == envoyconf.EnvoyName(envoyconf.ServerClusterName) {
		name = envoyconf.ServerClusterName
	}
	return naming.ParseName(name)
}

// sendFigures makes an Envoy send its figures to the servers. It has hundreds of stats for each service and host, and a sink gets all that it
// keeps: so it keeps few. Each report is one message: only since 1.37 it can send several.
func sendFigures(bootstrap object, level StatsLevel, interval time.Duration) {
	var patterns []any
	for _, p := range level.kept() {
		patterns = append(patterns, object{"safe_regex": object{"regex": p}})
	}
	bounds := make([]any, 0, len(FigureBounds))
	for _, b := range FigureBounds {
		bounds = append(bounds, b)
	}
	bootstrap["stats_flush_interval"] = interval.String()
	bootstrap["stats_config"] = object{
		"stats_matcher":             object{"inclusion_list": object{"patterns": patterns}},
		"histogram_bucket_settings": []any{object{"match": object{"suffix": ".upstream_rq_time"}, "buckets": bounds}},
	}
	bootstrap["stats_sinks"] = []any{object{"name": "envoy.stat_sinks.metrics_service", "typed_config": object{
		"@type":                     "type.googleapis.com/envoy.config.metrics.v3.MetricsServiceConfig",
		"transport_api_version":     "V3",
		"grpc_service":              object{"envoy_grpc": object{"cluster_name": envoyconf.ServerClusterName}},
		"report_counters_as_deltas": true,
		"histogram_emit_mode":       "HISTOGRAM",
	}}}
}
