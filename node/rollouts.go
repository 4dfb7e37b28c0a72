package node

import (
	"supercluster/api/server"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/xds"
	"supercluster/xds/rollouts"
)

// newRollouts runs staged rollouts.
func newRollouts(e env, proxies *xds.Server, later *late) (*rollouts.Runner, feature) {
	cfg := rollouts.Config{
		Region: e.region, Node: e.config.Node, Leader: func() string { return e.region.Status().Leader },
		View: e.live.View, Sample: proxies.Sample, Log: e.log("rollouts"), Meter: e.meter("rollouts"),
	}
	if e.identity != nil {
		cfg.Group = func() (rollouts.Store, *registry.View, error) { return later.group.Rollouts() }
	}
	runner := rollouts.New(cfg)
	return runner, feature{
		parts: []lifecycle.Part{{Name: "rollouts", Run: runner.Run}},
		rpcs:  rpcs{rollouts.MethodSample: runner.HandleSample, rollouts.MethodStatus: runner.HandleStatus},
		api:   func(c *server.Config) { c.Rollouts = runner },
	}
}
