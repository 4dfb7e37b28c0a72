package federation

import "supercluster/federation/internal/recovery"

func (f *Federation) newGate() *recovery.Gate {
	return recovery.New(recovery.Config{
		Here: f.here, Peers: f.peers, Ask: f.uplinks.Ask, Judge: f.checkHead, Obstacles: f.healer.Problems,
		Founder: f.cfg.Founder, History: f.cfg.History, CanCommit: f.cfg.CanCommit,
	})
}

// Gate returns the part that protects clients while the data of this region may be old.
func (f *Federation) Gate() *recovery.Gate { return f.gate }
