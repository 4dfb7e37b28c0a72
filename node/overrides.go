package node

import "supercluster/federation/overrides"

// newOverrides removes expired overrides while this node is the leader.
func newOverrides(e env) feature {
	expirer := overrides.Expirer{Region: e.region, Views: e.live, Log: e.telemetry.Log(), Meter: e.meter("overrides")}
	return task("override expiry", expirer.Run)
}
