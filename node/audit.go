package node

import (
	"context"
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

// makeAudit creates the audit log, unless it is disabled.
func (p *process) makeAudit() (err error) {
	c, t := p.config, p.telemetry
	if !c.Audit.Enabled {
		return nil
	}
	p.audit, err = audit.New(audit.Config{
		Dir: c.AuditDir(), RegionName: c.Region, Node: c.Node, Region: auditRegion{p.region},
		FileSize: c.Audit.FileSize, FileAge: c.Audit.FileAge, MaxSize: c.Audit.MaxSize, Retention: c.Audit.Retention,
		Buffer: c.Audit.Buffer, ExportFile: c.Audit.ExportFile, ExportOTLP: c.Audit.ExportOTLP, Getenv: os.Getenv,
		Log: t.Log().With("part", "audit"), Meter: t.Meter("audit"),
	})
	if err == nil {
		p.region.Handle(noderpc.AuditScan, p.audit.HandleScan)
		p.region.Handle(noderpc.AuditVerify, p.audit.HandleVerify)
	}
	return err
}

// auditPart must start after the region, and before everything that records entries.
func (p *process) auditPart() lifecycle.Part {
	if p.audit == nil {
		return lifecycle.Part{Name: "audit", Run: func(ctx context.Context) error { <-ctx.Done(); return nil }}
	}
	return lifecycle.Part{Name: "audit", Run: p.audit.Run, Ready: p.audit.Ready()}
}

func (p *process) apiAudit() server.Audit {
	return server.Audit{Log: p.audit, Reads: p.config.Audit.Reads}
}

// auditAdminSocket records `rbac init` and `rbac reset`, even if the buffer of the log is full.
func (p *process) auditAdminSocket(event adminsocket.Event) {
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
	p.api.Auditor().Record(&e)
	e.Verb, e.Names = string(access.VerbDelete), nil
	for _, t := range event.Revoked {
		e.Names = append(e.Names, t.Name)
	}
	if len(e.Names) > 0 {
		p.api.Auditor().Record(&e)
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
