package core

import (
	"supercluster/audit"
	"supercluster/registry/access"
)

// Auditor adds entries to the audit log. The API server records every call that it serves, so this
// is for other events, and for calls that must not respond before they are recorded.
type Auditor interface {
	// Record adds an entry without waiting for the disk.
	Record(e *audit.Entry)
	// Flush waits until the recorded entries are in the file.
	Flush()
}

// NoAudit is the Auditor of a node whose audit log is disabled.
type NoAudit struct{}

// Record does nothing.
func (NoAudit) Record(*audit.Entry) {}

// Flush does nothing.
func (NoAudit) Flush() {}

// HomeTenant returns the tenant that the caller's credential is bound to, or "" if there is none.
func (c *Caller) HomeTenant() string {
	if tenant := c.Principal.Identity.GetTenant(); tenant != "" && tenant != access.AllTenants {
		return tenant
	}
	return c.Principal.Tenant
}
