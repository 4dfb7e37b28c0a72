package core

import (
	"context"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
)

type gatedRegion struct {
	Region
	gate *phaseGate
}

func (r gatedRegion) Gate() outdated.Gate { return r.gate }

type phaseGate struct {
	outdated.Gate
	phase outdated.Phase
}

func (g *phaseGate) Phase() (outdated.Phase, <-chan struct{}) { return g.phase, nil }

func (g *phaseGate) Suspect(context.Context) { g.phase = outdated.Empty }

func TestWatch_RecoveringRegionRejectsOtherIncarnations(t *testing.T) {
	for phase, rejects := range map[outdated.Phase]bool{outdated.Current: false, outdated.New: true, outdated.Healing: true} {
		w := &Watches{cfg: Config{Region: gatedRegion{gate: &phaseGate{phase: phase}}}, reads: &Reads{}}
		if err := w.checkRecovery(t.Context(), &pb.WatchRequest{}); err != nil {
			t.Errorf("phase %d: a new watch got %v", phase, err)
		}
		if err := w.checkRecovery(t.Context(), &pb.WatchRequest{FromIncarnation: 2}); fault.Is(err, fault.Unavailable) != rejects {
			t.Errorf("phase %d: a resumed watch got %v", phase, err)
		}
	}
}
