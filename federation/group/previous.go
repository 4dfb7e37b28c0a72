package group

import (
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// checkProved fails if encrypted data has returned to a region that runs release 0.5.0, which may be unable to read it.
func (s setting) checkProved(data transfer.Survey, home string) error {
	if s.Proved || !data.Encrypted || len(data.Counts) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, "region %s runs an older release, which does not prove that it can read the secrets; upgrade it first",
		home)
}

// canProve reports whether every replica has the call with which it proves that it serves the records.
func (r *replica) canProve() bool { return r.store.Status().FeatureLevel >= record.LevelSafeDefaults }
