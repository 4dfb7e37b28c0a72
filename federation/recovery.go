package federation

import "supercluster/federation/internal/recovery"

func (f *Federation) newGate() *recovery.Gate {
	return recovery.New(recovery.Config{
		Here: f.here, Peers: f.peers, Ask: f.uplinks.Ask, Judge: f.checkHead, Obstacles: f.healer.Problems,
		Founder: f.cfg.Founder, History: f.cfg.History, CanCommit: f.cfg.CanCommit, SecretsFollowed: f.secretsFollowed,
		HostGroup: f.cfg.HostGroup, Wiped: f.cfg.Wiped, OldIdentity: f.cfg.OldIdentity, GroupStores: f.cfg.GroupStores,
		KnowsNamespaces: f.healer.KnowsNamespaces,
	})
}

func (f *Federation) secretsFollowed(revision uint64) bool {
	if f.cfg.Secrets == nil {
		return true
	}
	secrets, ok := f.cfg.Secrets().(interface{ Reconciled(uint64) bool })
	return !ok || secrets.Reconciled(revision)
}

// Gate returns the part that protects clients while the data of this region may be old.
func (f *Federation) Gate() *recovery.Gate { return f.gate }
