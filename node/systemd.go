package node

import (
	"context"
	"os"

	"supercluster/internal/base/lifecycle"
)

// newSystemdStatus tells systemd that the start has begun. Its part reports that the node is ready, so it must be the last.
func newSystemdStatus(e env) feature {
	n := lifecycle.NewNotifier(os.Getenv, e.telemetry.Log())
	n.Status("starting: waiting for the region; see the log for details")
	return task("systemd", func(ctx context.Context) error { return n.Run(ctx, e.unitStatus) })
}

// unitStatus feeds the watchdog also without a leader: the node still serves DNS and proxies, and after a restart it could not.
func (e env) unitStatus() string {
	if e.region.Leaderless() > 0 {
		return "serving reads; the region has no leader"
	}
	return "serving"
}
