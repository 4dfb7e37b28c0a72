package node

import (
	"supercluster/api/server"
	"supercluster/internal/base/lifecycle"
	"supercluster/limits"
)

// newLimits serves global rate limits to proxies.
func newLimits(e env) feature {
	service, err := limits.New(limits.Config{
		Node: e.config.Node, Nodes: e.region, View: e.live.View, Caller: server.Caller, Meter: e.meter("limits"),
	})
	return feature{
		parts:    []lifecycle.Part{{Name: "limits", Run: service.Run}},
		rpcs:     rpcs{limits.Method: service.Handle},
		services: service.Register,
		err:      err,
	}
}
