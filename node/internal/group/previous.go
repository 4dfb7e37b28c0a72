package group

import (
	"supercluster/internal/base/fault"
	"supercluster/internal/global/transfer"
)

// checkProved fails if encrypted data has returned to a region that runs release 0.5.0, which may be unable to read it.
func (c *change) checkProved(data transfer.Survey) error {
	if c.Proved || !data.Encrypted || len(data.Counts) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, "region %s runs an older release, which does not prove that it can read the secrets; upgrade it first",
		c.host.name(c.Home))
}
