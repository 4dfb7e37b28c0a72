package node

import (
	"fmt"
	"os"

	"supercluster/api/adminsocket"
	"supercluster/api/core"
	"supercluster/api/server"
	"supercluster/audit"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// newAudit creates the audit log, which is nil if it is disabled.
func newAudit(e env) (*audit.Log, feature) {
	c := e.config
	if !c.Audit.Enabled {
		return nil, feature{}
	}
	log, err := audit.New(audit.Config{
		Dir: c.AuditDir(), RegionName: c.Region, Node: c.Node, Region: auditRegion{e.region},
		FileSize: c.Audit.FileSize, FileAge: c.Audit.FileAge, MaxSize: c.Audit.MaxSize, Retention: c.Audit.Retention,
		Buffer: c.Audit.Buffer, ExportFile: c.Audit.ExportFile, ExportOTLP: c.Audit.ExportOTLP, Getenv: os.Getenv,
		Proposed: e.proposedWrites, HostsGroup: c.Federation.HostGroup,
		Log: e.log("audit"), Meter: e.meter("audit"),
	})
	if err != nil {
		return nil, feature{err: err}
	}
	return log, feature{
		parts: []lifecycle.Part{{Name: "audit", Run: log.Run, Ready: log.Ready()}},
		rpcs:  rpcs{noderpc.AuditScan: log.HandleScan, noderpc.AuditVerify: log.HandleVerify},
		api:   func(c *server.Config) { c.Audit = server.Audit{Log: log, Reads: e.config.Audit.Reads} },
	}
}

// auditAdminSocket records `rbac init` and `rbac reset`, even if the buffer of the log is full.
func auditAdminSocket(api *server.Server, event adminsocket.Event) {
	e := audit.Entry{
		Actor: adminsocket.Actor, Protocol: "socket", Method: "AdminSocket/Init", Verb: string(access.VerbCreate), Kind: record.KindToken.Name(),
		Tenant: access.AllTenants, Outcome: audit.OutcomeOK, Revision: event.Revision, RequestID: core.MintRequestID(),
	}
	if e.Reason = "rbac init"; event.Reset {
		e.Method, e.Reason = "AdminSocket/Reset", "rbac reset"
	}
	if event.Err != nil {
		e.Outcome = fault.KindOf(event.Err).String()
	}
	if event.Created != "" {
		e.Names = []string{event.Created}
	}
	defer api.Auditor().Flush()
	api.Auditor().Record(&e)
	e.Verb, e.Names = string(access.VerbDelete), nil
	for _, t := range event.Revoked {
		e.Names = append(e.Names, t.Name)
	}
	if len(e.Names) > 0 {
		api.Auditor().Record(&e)
	}
}

// auditRegion adapts a region to audit.Region.
type auditRegion struct{ *region.Region }

func (r auditRegion) Membership() string {
	if history := r.HistoryID(); history != "" {
		return fmt.Sprintf("%s/%d", history, r.Status().Replica)
	}
	return ""
}
