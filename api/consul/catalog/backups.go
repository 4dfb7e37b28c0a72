package catalog

import (
	"supercluster/api/consul/convert"
	"supercluster/api/consul/wire"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// standby finds the backup instances that receive no traffic. Consul has no backups, so they get a critical check.
type standby struct {
	view *registry.View
	// serving caches the rank that serves each service of one region.
	serving map[registry.ServiceKey]uint8
}

// checks returns the checks of an instance on a node.
func (s *standby) checks(in *registry.InstanceView, node string) []*wire.Check {
	checks := convert.Checks(in, node)
	if !in.Instance.GetBackup() {
		return checks
	}
	rank, known := s.serving[in.Key.Service]
	if !known {
		var found bool
		if rank, found = plan.ServingRank(s.view, in.Key.Service, in.Key.Scope); !found {
			rank = ^uint8(0)
		}
		if s.serving == nil {
			s.serving = map[registry.ServiceKey]uint8{}
		}
		s.serving[in.Key.Service] = rank
	}
	if plan.Rank(in.Instance) > rank {
		checks = append(checks, convert.StandbyCheck(in, node))
	}
	return checks
}
