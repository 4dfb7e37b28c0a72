package server

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyaudit"
	"supercluster/audit"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// These keep the notes about tokens below the 1,024 bytes at which the log cuts a reason.
const (
	notesPerEntry  = 8
	maxNotedReason = 900
)

// recordCall records an entry of a call, with the message of a write at the end of its reason. The
// log redacts and cuts the text, so notes about tokens that may not fit continue in further entries.
func (s *Server) recordCall(c *call, e *audit.Entry) {
	reason := e.Reason
	var further []string
	if c.Note != "" {
		e.Reason = strings.TrimPrefix(reason+"; "+c.Note, "; ")
	}
	if t := c.Tokens; t != nil {
		if further = t.Notes; len(further) <= notesPerEntry {
			if whole := strings.TrimPrefix(e.Reason+"; "+strings.Join(further, "; "), "; "); len(whole) <= maxNotedReason {
				e.Reason, further = whole, nil
			}
		}
		if e.Accessor = cmp.Or(e.Accessor, t.Issued); e.Tenant == "" { // a login or a logout names no resource
			e.Tenant, e.Namespace, e.TenantUID = t.Tenant, t.Namespace, s.auditTenant(c, t.Tenant, true)
		}
	}
	if req, ok := c.shared.Request.(interface{ GetOptions() *pb.WriteOptions }); ok && req.GetOptions().GetMessage() != "" {
		if e.Reason != "" {
			e.Reason += "; "
		}
		e.Reason += "message: " + req.GetOptions().GetMessage()
	}
	s.cfg.Audit.Log.Record(e)
	c.audited.queued = true
	for notes := range slices.Chunk(further, notesPerEntry) {
		e.Reason = strings.Join(notes, "; ")
		s.cfg.Audit.Log.Record(e)
	}
	e.Reason = reason
}

// auditEffects records what a call has done to keys and leases, even if it failed afterwards.
func (s *Server) auditEffects(ctx context.Context, c *call) {
	e := s.auditEntry(ctx, c)
	for _, g := range keyaudit.Groups(c.Effects) {
		e.Verb, e.Kind, e.Tenant, e.Namespace = string(g.Verb), g.Kind.Name(), g.Tenant, g.Namespace
		e.TenantUID, e.Names, e.Revision, e.Reason = s.auditTenant(c, g.Tenant, true), g.Names, g.Revision, g.Reason()
		s.recordCall(c, &e)
	}
	c.audited.recorded = true
}

// isProbe reports whether a call only asked where a write would go. The write itself is another call.
func isProbe(err error) bool {
	if err == nil {
		return false
	}
	e, ok := fault.As(err)
	return ok && e.Kind == fault.NotHome && e.Field == core.WishField
}

// auditDocuments records the denials that CheckResources returns in a successful response, and
// reports whether there were any. A client does not send the write after such a response.
func (s *Server) auditDocuments(ctx context.Context, c *call) (denied bool) {
	resp, ok := c.audited.response.(*pb.CheckResourcesResponse)
	if !ok {
		return false
	}
	req, _ := c.shared.Request.(*pb.CheckResourcesRequest)
	var items []registry.Item
	for i, result := range resp.GetResults() {
		if result.GetError().GetKind() != fault.Denied.String() {
			continue
		}
		if !denied {
			items, _ = registry.ItemsOf(req.GetDocuments()) // the handler has accepted them
			denied = true
		}
		e := s.auditEntry(ctx, c)
		e.Denied, e.Outcome, e.TenantUID = true, fault.Denied.String(), s.auditTenant(c, "", false)
		if !s.cfg.Audit.Log.AllowFailure(&e) {
			continue
		}
		if i < len(items) {
			d := core.Decided{Request: core.About(access.VerbPut, items[i].Ref)}
			s.describeRequest(c, &e, &d)
			e.Names = appendName(nil, d.Name)
		}
		e.Reason = result.GetError().GetMessage()
		s.recordCall(c, &e)
	}
	return denied
}

// affectedTenant returns the tenant that a change with a region-wide permission is about, if any.
func affectedTenant(c *call, d *core.Decided) string {
	if d.Kind == nil || reads(d.Verb) {
		return ""
	}
	switch d.Kind.Name() {
	case access.KindTenant.Name():
		return d.Name
	case record.KindPlacement.Name(), access.KindFederation.Name():
		if t := targetOf(c.shared.Request); t.scoped {
			return registry.NamespaceOf(t.tenant, "").Tenant
		}
	}
	return ""
}

// awaitAudit holds back the response to a change until its entries are in the file. A batch waits once for all of its results.
func (s *Server) awaitAudit(c *call) {
	if c.audited.queued && !c.audited.batched && (len(c.Effects) > 0 || c.changes()) {
		s.cfg.Audit.Log.Flush()
	}
}
