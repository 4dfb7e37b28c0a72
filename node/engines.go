package node

import (
	"supercluster/api/core"
	"supercluster/audit"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/compat/vaultengines"
)

// leaseReaperPart drops the database logins whose leases have ended. It runs on nodes without a Vault
// listener too, because any node can lead.
func leaseReaperPart(p *process) lifecycle.Part {
	return lifecycle.Part{Name: "database leases", Run: vaultengines.Reaper{
		Engines: p.secret.Engines, Region: p.region, Log: p.telemetry.Log().With("part", "leases"), Meter: p.telemetry.Meter("leases"),
		Audit: func(e *audit.Entry) {
			if e.RequestID = core.MintRequestID(); p.audit != nil {
				p.audit.Record(e)
			}
		},
	}.Run}
}
