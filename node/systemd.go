package node

import (
	"context"
	"os"

	"supercluster/internal/base/lifecycle"
)

// notifyPart tells systemd that the start has begun, and gives the part that reports the rest.
func (p *process) notifyPart() lifecycle.Part {
	n := lifecycle.NewNotifier(os.Getenv, p.telemetry.Log())
	n.Status("starting: waiting for the region; see the log for details")
	return lifecycle.Part{Name: "systemd", Run: func(ctx context.Context) error { return n.Run(ctx, p.unitStatus) }}
}

// unitStatus feeds the watchdog also without a leader: the node still serves DNS and proxies, and after a restart it could not.
func (p *process) unitStatus() string {
	if p.region.Leaderless() > 0 {
		return "serving reads; the region has no leader"
	}
	return "serving"
}
