package server

import (
	"log/slog"

	"supercluster/api/core"
	"supercluster/api/native"
	"supercluster/api/rpc"
	"supercluster/registry/access"
)

// row is the authorization row of a registered method.
type row struct {
	rpc.Method
	// fullName is /package.Service/Method.
	fullName string
	// etcd is set for the methods of the etcd listener.
	etcd   bool
	stream bool
	// revokes is set for the methods that revoke tokens of the region.
	revokes bool
	// early is set for the methods that are served before Config.Open is closed.
	early bool
	// proxy is set for the methods that proxies call, discovery for xDS streams, and spare for load reports.
	proxy, discovery, spare bool
}

// externalServices has the rows of the services that other packages register with RegisterService.
// Those packages cannot import package rpc. The rows of the native API are in api/native/services.go.
var externalServices = []struct {
	name    string
	methods []rpc.Method
}{
	{"envoy.service.discovery.v3.AggregatedDiscoveryService", []rpc.Method{
		rpc.Row("StreamAggregatedResources", access.VerbDiscover, access.KindXDS, core.ClassOpen, rpc.Batch, slog.LevelDebug),
		rpc.Row("DeltaAggregatedResources", access.VerbDiscover, access.KindXDS, core.ClassOpen, rpc.Batch, slog.LevelDebug),
	}},
	{"envoy.service.metrics.v3.MetricsService", []rpc.Method{
		rpc.Row("StreamMetrics", access.VerbDiscover, access.KindXDS, core.ClassOpen, rpc.Batch, slog.LevelDebug),
	}},
	{"envoy.service.load_stats.v3.LoadReportingService", []rpc.Method{
		rpc.Row("StreamLoadStats", access.VerbDiscover, access.KindXDS, core.ClassOpen, rpc.Batch, slog.LevelDebug),
	}},
	{native.ProxyConsumers().Desc.ServiceName, native.ProxyConsumers().Methods},
	{"envoy.service.ratelimit.v3.RateLimitService", []rpc.Method{
		rpc.Row("ShouldRateLimit", access.VerbDiscover, access.KindXDS, core.ClassRead, rpc.Batch, slog.LevelDebug),
	}},
	{"envoy.service.ext_proc.v3.ExternalProcessor", []rpc.Method{
		rpc.Row("Process", access.VerbDiscover, access.KindXDS, core.ClassRead, rpc.Medium, slog.LevelDebug),
	}},
	{"grpc.health.v1.Health", []rpc.Method{
		rpc.Row("Check", access.VerbGet, access.Part("health"), core.ClassFree, rpc.Small, slog.LevelDebug).WithoutAuth(),
		rpc.Row("List", access.VerbList, access.Part("health"), core.ClassFree, rpc.Small, slog.LevelDebug).WithoutAuth(),
		rpc.Row("Watch", access.VerbWatch, access.Part("health"), core.ClassFree, rpc.Small, slog.LevelDebug).WithoutAuth(),
	}},
	{"grpc.reflection.v1.ServerReflection", []rpc.Method{
		rpc.Row("ServerReflectionInfo", access.VerbGet, access.KindSelf, core.ClassOpen, rpc.Small, slog.LevelDebug),
	}},
	{"grpc.reflection.v1alpha.ServerReflection", []rpc.Method{
		rpc.Row("ServerReflectionInfo", access.VerbGet, access.KindSelf, core.ClassOpen, rpc.Small, slog.LevelDebug),
	}},
}

// externalRows returns the rows of an external service, or nil if it has none.
func externalRows(service string) []rpc.Method {
	for _, e := range externalServices {
		if e.name == service {
			return e.methods
		}
	}
	return nil
}
