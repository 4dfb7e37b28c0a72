package httpfilters

import (
	"cmp"

	"supercluster/xds/ir"
)

const statusTooManyRequests = 429

// connectionStatus returns the status of the most specific connection limit that has one, or 0 for the default.
func connectionStatus(p ir.Policies) (status uint32) {
	for _, level := range p.Limit.GetLevels() {
		status = cmp.Or(level.GetConnections().GetStatus(), status)
	}
	return status
}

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
