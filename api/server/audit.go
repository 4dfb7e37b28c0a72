package server

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/peer"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/api/etcd/etcdauth"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyaudit"
	"supercluster/api/mesh"
	"supercluster/audit"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// Audit says where calls are recorded.
type Audit struct {
	// Log is nil if the audit log is disabled.
	Log *audit.Log
	// Reads includes the reads that are allowed.
	Reads bool
}

// Auditor records events for the parts of a node that act outside the API.
func (s *Server) Auditor() core.Auditor { return s.core.Audit }

// audited is the state of a call that only the audit log needs.
type audited struct {
	// home is the region to which a Consul request was forwarded. target is then set.
	home     string
	response any
	// target describes the request of a call that was rejected before it was decoded. It may be nil.
	target func() target
	// stream is set for a stream, with the revision of the tenants when it was opened.
	stream bool
	opened uint64
	// recorded is set if the call was recorded before it responded.
	recorded bool
	// queued is set once the call has an entry, and batched if it is part of a batch.
	queued, batched bool
}

// changes reports whether a method writes, administers or issues a certificate, so that every call is recorded.
func (r *row) changes() bool {
	return r.Class == core.ClassWrite || r.Verb == access.VerbAdmin || r.Verb == access.VerbCreate || r.Verb == access.VerbAssume
}

// changes is row.changes, except for the methods whose requests decide whether they only read.
func (c *call) changes() bool {
	intent := keyaudit.IntentOf(c.shared.Request)
	return intent > keyaudit.Reads || intent == keyaudit.Unknown && c.row.changes()
}

// sessionVerbs has the verbs of the methods whose rows do not describe what they do.
var sessionVerbs = map[string]string{
	"LoginService/Login": audit.VerbLogin, "LoginService/FinishBrowserLogin": audit.VerbLogin, "LoginService/Logout": audit.VerbLogout,
	"Auth/Authenticate": audit.VerbLogin, "Vault/Login": audit.VerbLogin, "Consul/ACLLogin": audit.VerbLogin, "Consul/ACLLogout": audit.VerbLogout,
}

// routine reports whether a method is called so often that only its denials are recorded: health
// checks, heartbeats, and the calls that proxies make for each request.
func (r *row) routine() bool {
	return r.Public && !r.changes() || r.Verb == access.VerbHeartbeat || r.Kind == access.KindXDS && r.Class == core.ClassRead
}

// shortName returns the service, without its package, and the method.
func (r *row) shortName() string { return r.fullName[strings.LastIndexByte(r.fullName, '.')+1:] }

// reserveAudit rejects a write or an administrative call that the audit log has no room for.
func (s *Server) reserveAudit(ctx context.Context, c *call) error {
	if s.cfg.Audit.Log == nil || !c.changes() {
		return nil
	}
	priority := audit.Ordinary
	if essential(c) {
		priority = audit.Essential
		if c.Principal.RegionWide(access.VerbAdmin, access.KindCluster) {
			priority = audit.Recovery
		}
	}
	return s.cfg.Audit.Log.Admit(ctx, priority)
}

// essential reports whether an operator may need a call to free space or to secure the region, or a
// workload to keep running.
func essential(c *call) bool {
	if txn, ok := c.shared.Request.(*pb.TxnRequest); ok {
		puts := func(op *pb.TxnOp) bool { return op.GetPut() != nil }
		return !slices.ContainsFunc(txn.GetThen(), puts) && !slices.ContainsFunc(txn.GetElse(), puts)
	}
	if intent := keyaudit.IntentOf(c.shared.Request); intent != keyaudit.Unknown {
		return intent == keyaudit.Removes
	}
	return c.row.Verb == access.VerbDelete || c.row.Verb == access.VerbAdmin || c.row.Verb == access.VerbAssume || c.row.Public || c.row.Kind == access.KindSelf
}

// auditStream checks for room in the audit log, and records that a stream has been opened.
func (s *Server) auditStream(ctx context.Context, c *call) error {
	if s.cfg.Audit.Log == nil {
		return nil
	}
	c.audited.stream, c.audited.opened = true, s.cfg.Views.View().At().System
	if err := s.reserveAudit(ctx, c); err != nil || !s.auditsSuccess(c) {
		return err
	}
	e := s.auditEntry(ctx, c)
	if e.Outcome = audit.OutcomeStarted; c.row.changes() || s.cfg.Audit.Log.AllowRead(&e) {
		s.cfg.Audit.Log.Record(&e)
	}
	return nil
}

func (s *Server) auditsSuccess(c *call) bool {
	return c.changes() || s.cfg.Audit.Reads && !c.row.routine()
}

// auditCall records the end of a call.
func (s *Server) auditCall(ctx context.Context, c *call, err error) {
	log := s.cfg.Audit.Log
	if log != nil && len(c.Effects) > 0 {
		s.auditEffects(ctx, c)
	}
	if log == nil || isProbe(err) || err == nil && (c.audited.recorded || s.auditDocuments(ctx, c) || !s.auditsSuccess(c) || followsItself(c)) {
		return
	}
	decided, omitted := c.Decided()
	decided = keyaudit.Printable(decided)
	kind, denied, anonymous := fault.Internal, false, !c.row.Public && !c.Principal.Authenticated()
	if err != nil {
		kind = kindOf(err)
		// Denials and failed authentications beyond their rate limits fail as busy.
		denied = kind == fault.Denied || kind == fault.Unauthenticated ||
			kind == fault.Busy && (anonymous || len(decided) > 0 && !decided[len(decided)-1].Allowed)
	}
	if !denied && (anonymous || !s.auditsSuccess(c)) {
		return
	}
	e := s.auditEntry(ctx, c)
	if err != nil {
		e.Outcome, e.Denied = kind.String(), denied
	}
	switch {
	case denied || err != nil && (len(decided) == 0 || kind == fault.Busy || kind == fault.Exhausted):
		s.auditFailure(c, &e, decided, err)
	case c.changes() || log.AllowRead(&e):
		if omitted > 0 {
			e.Reason = fmt.Sprintf("%d more resources are not listed", omitted)
		}
		s.auditRequests(c, &e, describeResult(c, &e, decided))
	}
}

// followsItself reports whether a call continued a listing of the audit log and found only its own
// kind. Recording it would give `audit list --follow` another entry to fetch, without end.
func followsItself(c *call) bool {
	req, ok := c.shared.Request.(*pb.ListAuditEntriesRequest)
	resp, _ := c.audited.response.(*pb.ListAuditEntriesResponse)
	return ok && req.GetPageToken() != "" && !slices.ContainsFunc(resp.GetEntries(), func(e *pb.AuditEntry) bool {
		return e.GetMethod() != c.row.shortName()
	})
}

// auditEntry describes the caller and the method of a call.
func (s *Server) auditEntry(ctx context.Context, c *call) audit.Entry {
	e := audit.Entry{
		Actor: c.Principal.Name, Accessor: c.Principal.Credential.Accessor, Method: c.row.shortName(),
		Verb: string(c.row.Verb), Outcome: audit.OutcomeOK, RequestID: c.ID(), Home: c.audited.home,
	}
	if c.row.Kind != nil {
		e.Kind = c.row.Kind.Name()
	}
	if c.row.Public || c.row.Kind == access.KindSelf {
		if verb, ok := sessionVerbs[e.Method]; ok {
			e.Verb, e.Kind = verb, record.KindToken.Name()
		}
	}
	switch {
	case c.row.etcd:
		e.Protocol, e.Client = protocolEtcd, clientOf(ctx)
	case c.http == nil:
		e.Protocol, e.Client = "grpc", clientOf(ctx)
	case c.Forwarded():
		e.Protocol, e.Origin = "federation", c.http.origin
	default:
		e.Protocol, e.Client = c.http.protocol, clientOf(ctx)
	}
	if e.Actor == "" && !c.Forwarded() {
		// The accessor of a revoked or expired token shows who still tries to use it.
		token, _ := authn.Bearer(ctx)
		if c.row.etcd {
			token = etcdauth.Presented(ctx, c.shared.Request)
		}
		if token != "" && rbac.CheckToken(token) == nil {
			e.Accessor = rbac.Accessor(token)
		}
	}
	return e
}

func clientOf(ctx context.Context) netip.AddrPort {
	if p, ok := peer.FromContext(ctx); ok {
		if tcp, ok := p.Addr.(*net.TCPAddr); ok {
			return tcp.AddrPort()
		}
	}
	return netip.AddrPort{}
}

// describeResult adds the revision of a write to its entry, and returns the requests that it ran.
func describeResult(c *call, e *audit.Entry, decided []core.Decided) []core.Decided {
	if resp, ok := c.audited.response.(interface{ GetHeader() *pb.WriteHeader }); ok {
		h := resp.GetHeader()
		if e.Revision = h.GetRevision(); h.GetForwarded() {
			e.Home = h.GetRegion()
		}
		if h.GetDuplicate() {
			e.Reason = "the request had already been applied"
		} else if change := secretChange(c.shared.Request, resp); change != "" {
			e.Reason = change
		}
	}
	if detail := keyaudit.Detail(c.shared.Request); detail != "" {
		e.Reason = detail
	}
	if req, ok := c.shared.Request.(interface{ GetDryRun() bool }); ok && req.GetDryRun() {
		e.Reason = strings.TrimSuffix("dry run; "+e.Reason, "; ")
	}
	switch resp := c.audited.response.(type) {
	case *pb.TxnResponse:
		req, _ := c.shared.Request.(*pb.TxnRequest)
		return txnRan(req, resp, e)
	case *pb.RotateMeshCAResponse:
		req, _ := c.shared.Request.(*pb.RotateMeshCARequest)
		e.Reason = mesh.DescribeRotation(req, resp)
	case *pb.IssueCertificateResponse:
		e.Reason = fmt.Sprintf("signed by CA %s, valid until %s", resp.GetAuthority(), resp.GetNotAfter().AsTime().Format(time.RFC3339))
	case *pb.RegisterInstanceResponse: // the server may have chosen the ID
		if in := resp.GetInstance(); len(decided) > 0 && strings.HasSuffix(decided[0].Name, "/") {
			one := decided[0]
			one.Name = in.GetService() + "/" + in.GetId()
			return []core.Decided{one}
		}
	}
	return decided
}

// txnRan returns the requests of the branch that a transaction took.
func txnRan(req *pb.TxnRequest, resp *pb.TxnResponse, e *audit.Entry) (decided []core.Decided) {
	ran := &pb.TxnRequest{Tenant: req.GetTenant(), Namespace: req.GetNamespace(), Compare: req.GetCompare(), Then: req.GetThen()}
	if !resp.GetSucceeded() {
		ran.Then, e.Reason = req.GetElse(), "a comparison failed"
	}
	for _, r := range core.TxnRequests(ran) {
		decided = append(decided, core.Decided{Request: r, Allowed: true})
	}
	return decided
}

// auditRequests records one entry for each verb, kind, tenant and namespace of an allowed call, so
// that no entry concerns two tenants.
func (s *Server) auditRequests(c *call, e *audit.Entry, decided []core.Decided) {
	var name [1]string
	switch {
	case c.audited.home != "":
		s.describeTarget(c, e, c.audited.target())
		e.TenantUID = s.auditTenant(c, e.Tenant, true)
		s.recordCall(c, e)
		return
	case len(decided) == 0:
		s.describeTarget(c, e, targetOf(c.shared.Request))
		s.recordCall(c, e)
		return
	case len(decided) == 1 && decided[0].Tenant != "": // most calls
		one := *e
		if name[0] = decided[0].Name; name[0] != "" {
			one.Names = name[:]
		}
		s.describeRequest(c, &one, &decided[0])
		s.recordCall(c, &one)
		return
	}
	writes := c.changes() && slices.ContainsFunc(decided, func(d core.Decided) bool { return d.Allowed && !reads(d.Verb) })
	for _, g := range groupRequests(c, decided) {
		if !writes || !reads(g.Verb) || s.cfg.Audit.Reads {
			s.describeRequest(c, e, &g.Decided)
			if e.Names = g.names; g.Tenant == "" {
				// A region-wide permission does not name the member or the peer that is affected.
				e.Names = appendName(e.Names, targetOf(c.shared.Request).name)
			}
			s.recordCall(c, e)
		}
	}
}

func reads(v access.Verb) bool {
	return v == access.VerbGet || v == access.VerbList || v == access.VerbWatch
}

// requestGroup is the allowed requests that differ only in their names.
type requestGroup struct {
	core.Decided
	names []string
}

func groupRequests(c *call, decided []core.Decided) (groups []requestGroup) {
	index := map[access.Request]int{}
	for _, d := range decided {
		if !d.Allowed || d.Match == access.MatchAny && len(decided) > 1 {
			continue
		}
		key := access.Request{Verb: d.Verb, Kind: d.Kind, Tenant: d.Tenant, Namespace: d.Namespace}
		if d.Tenant == "" {
			key.Name = affectedTenant(c, &d)
		}
		if _, ok := index[key]; !ok {
			index[key], groups = len(groups), append(groups, requestGroup{Decided: d})
		}
		g := &groups[index[key]]
		g.names = appendName(g.names, d.Name)
	}
	return groups
}

func appendName(names []string, name string) []string {
	if name == "" || slices.Contains(names, name) {
		return names
	}
	return append(names, name)
}

func (s *Server) describeRequest(c *call, e *audit.Entry, d *core.Decided) {
	e.Verb, e.Tenant, e.Namespace = string(d.Verb), d.Tenant, d.Namespace
	if d.Kind != nil {
		e.Kind = d.Kind.Name()
	}
	if c.row.Verb == access.VerbCreate && d.Verb == access.VerbPut {
		e.Verb = string(access.VerbCreate)
	}
	if d.Tenant == "" {
		e.Tenant = affectedTenant(c, d)
		if e.Tenant != "" && e.Kind == access.KindTenant.Name() && d.Verb != access.VerbAdmin {
			e.TenantUID = "" // the name may belong to an earlier or a later tenant
			return
		}
	}
	e.TenantUID = s.auditTenant(c, e.Tenant, d.Allowed)
}

// auditTenant returns the ID of the tenant whose administrators may see an entry about a tenant. The
// attempt of an outsider is visible to neither tenant, because it would reveal one to the other.
func (s *Server) auditTenant(c *call, name string, allowed bool) string {
	p, home := &c.Principal, c.HomeTenant()
	switch {
	case name == "":
		name = home
	case allowed || name == home || p.Rights.Includes(name, ""):
	case home == "" && p.Role != access.RoleAnonymous && !c.Forwarded(): // a region-wide certificate
	default:
		return ""
	}
	t, _ := s.cfg.Views.View().Tenant(name)
	if c.audited.stream && t.GetMeta().GetCreateRevision() > c.audited.opened {
		return "" // the stream may belong to an earlier tenant of this name
	}
	return t.GetUid()
}
