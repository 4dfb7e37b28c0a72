package httpfilters

import (
	"supercluster/xds/ir"
)

const statusTooManyRequests = 429

// limitStatus returns the status of the most specific limit that has one, or 0 for the default. Envoy's own
// setting applies to all routes of a host, so content/errors.lua changes the response.
func limitStatus(p ir.Policies) (status uint32) {
	for _, level := range p.Limit.GetLevels() {
		if level.GetStatus() != 0 {
			status = level.GetStatus()
		}
	}
	if status == statusTooManyRequests {
		return 0
	}
	return status
}
