package node

import (
	"supercluster/api/server"
	"supercluster/health"
	"supercluster/internal/base/lifecycle"
)

// newHealth runs health checks. Features that connect to addresses from users ask the runner whether those belong to a server.
func newHealth(e env) (*health.Runner, feature) {
	allowLinkLocal := e.config.Health.AllowLinkLocal
	runner := health.New(health.Config{
		Views: e.live, Propose: e.region.Propose, Node: e.config.Node, Alive: e.region.Working, Announce: e.region.SetWorking,
		CanCommit: e.region.CanCommit, ElectionTimeout: e.config.RaftElectionTimeout,
		Call: e.region.Call, AllowLinkLocal: allowLinkLocal, Own: e.ownAddresses(), Log: e.log("health"), Meter: e.meter("health"),
	})
	return runner, feature{
		parts: []lifecycle.Part{{Name: "health", Run: runner.Run, Ready: runner.Ready()}},
		rpcs:  rpcs{health.HeartbeatMethod: runner.HandleHeartbeat},
		api: func(c *server.Config) {
			c.Heartbeats, c.AllowLinkLocal, c.IsServer = runner, allowLinkLocal, runner.IsServer
		},
	}
}
