package native

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/audit"
	"supercluster/internal/base/fault"
	"supercluster/region/regioninfo"
	"supercluster/registry"
	"supercluster/registry/access"
)

// auditService reads the audit logs of all nodes.
type auditService struct {
	pb.UnimplementedAuditServiceServer
	api *API
}

func (s auditService) reader() (audit.Reader, error) {
	if _, disabled := s.api.core.Audit.(core.NoAudit); disabled {
		return audit.Reader{}, fault.New(fault.Unsupported, "the audit log is disabled on node %q", s.api.cfg.Node).
			WithHint("set audit.enabled to true, or use another node")
	}
	return audit.Reader{Region: auditNodes{s.api.cfg.Region}}, nil
}

// auditNodes adapts a Region to audit.Nodes.
type auditNodes struct{ Region }

func (r auditNodes) Names() (names []string) {
	for _, n := range r.Nodes() {
		names = append(names, n.Name)
	}
	return names
}

// Call does not wait for a node that has been silent, which would delay every page.
func (r auditNodes) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	if slices.ContainsFunc(r.Nodes(), func(n regioninfo.NodeStatus) bool { return n.Name == node && !n.Alive && !n.Self }) {
		return nil, fault.New(fault.Unavailable, "it does not respond")
	}
	return r.Region.Call(ctx, node, method, payload)
}

func (s auditService) ListAuditEntries(ctx context.Context, req *pb.ListAuditEntriesRequest) (*pb.ListAuditEntriesResponse, error) {
	c := core.CallFrom(ctx)
	scan := &pb.AuditScan{Filter: req, Confined: !c.Principal.RegionWide(access.VerbList, access.KindAudit)}
	if req.GetTenant() == access.AllTenants {
		req.Tenant = ""
	} else if scan.GetConfined() {
		req.Tenant = registry.NamespaceOf(cmp.Or(req.GetTenant(), req.GetFallbackTenant(), c.HomeTenant()), "").Tenant
	}
	// The view is read first: if the tenant is recreated meanwhile, the caller sees the old one's entries.
	tenant, _ := s.api.cfg.Views.View().Tenant(req.GetTenant())
	if err := c.Decide(access.Request{Verb: access.VerbList, Kind: access.KindAudit, Tenant: req.GetTenant(), Namespace: req.GetNamespace()}); err != nil {
		return nil, err
	}
	if err := checkAuditFilter(req); err != nil {
		return nil, err
	}
	scan.TenantUid = tenant.GetUid()
	reader, err := s.reader()
	if err != nil {
		return nil, err
	}
	return reader.List(ctx, scan)
}

func checkAuditFilter(req *pb.ListAuditEntriesRequest) error {
	verbs, kinds := []string{audit.VerbLogin, audit.VerbLogout}, []string(nil)
	for _, v := range access.Verbs() {
		verbs = append(verbs, string(v))
	}
	for _, t := range access.Things() {
		kinds = append(kinds, t.Name())
	}
	switch since, until := req.GetSince(), req.GetUntil(); {
	case req.GetVerb() != "" && !slices.Contains(verbs, req.GetVerb()):
		return fault.Field("verb", "%q is not a verb", req.GetVerb()).WithHint("use one of %s", strings.Join(slices.Sorted(slices.Values(verbs)), ", "))
	case req.GetKind() != "" && !slices.Contains(kinds, req.GetKind()):
		return fault.Field("kind", "%q is not a kind", req.GetKind()).WithHint("use one of %s", strings.Join(slices.Sorted(slices.Values(kinds)), ", "))
	case strings.Contains(strings.TrimSuffix(req.GetName(), "*"), "*"):
		return fault.Field("name", "may contain * only at the end")
	case since != nil && until != nil && until.AsTime().Before(since.AsTime()):
		return fault.Field("until", "must not be earlier than since")
	}
	return cmp.Or(checkAuditTime("since", req.GetSince()), checkAuditTime("until", req.GetUntil()))
}

func checkAuditTime(field string, t *timestamppb.Timestamp) error {
	if t != nil && !t.IsValid() {
		return fault.Field(field, "is not a valid time")
	}
	return nil
}

func (s auditService) VerifyAuditLog(ctx context.Context, req *pb.VerifyAuditLogRequest) (*pb.VerifyAuditLogResponse, error) {
	if err := core.CallFrom(ctx).Decide(access.Request{Verb: access.VerbList, Kind: access.KindAudit}); err != nil {
		return nil, err
	}
	if err := checkAuditTime("since", req.GetSince()); err != nil {
		return nil, err
	}
	reader, err := s.reader()
	if err != nil {
		return nil, err
	}
	return reader.Verify(ctx, req)
}
