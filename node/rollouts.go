package node

import "supercluster/xds/rollouts"

// makeRollouts makes the runner of staged rollouts and gives it its methods of the node channel.
func (p *process) makeRollouts() {
	p.rollouts = rollouts.New(rollouts.Config{
		Region: p.region, Node: p.config.Node, Leader: func() string { return p.region.Status().Leader }, View: p.live.View, Sample: p.xds.Sample,
		Log: p.telemetry.Log().With("part", "rollouts"), Meter: p.telemetry.Meter("rollouts"),
	})
	p.region.Handle(rollouts.MethodSample, p.rollouts.HandleSample)
	p.region.Handle(rollouts.MethodStatus, p.rollouts.HandleStatus)
}
