package native

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/registry/access"
)

const (
	// keptFindings is how many events of firewalls a node keeps, and tenantFindings how many of those may be of one tenant while others
	// have some. They take up to 2 KB each.
	keptFindings   = 10_000
	tenantFindings = keptFindings / 4
	shownFindings  = 100
	mostFindings   = 1000
)

// findings are the last events of firewalls, by tenant, the oldest first.
type findings struct {
	mu  sync.Mutex
	of  map[string][]*pb.FirewallEvent
	all int
}

func (f *findings) add(events []*pb.FirewallEvent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.of == nil {
		f.of = map[string][]*pb.FirewallEvent{}
	}
	for _, e := range events {
		f.of[e.GetTenant()] = append(f.of[e.GetTenant()], e)
		if f.all++; f.all > keptFindings {
			f.forget(e.GetTenant())
		}
	}
}

// forget drops the oldest event of a tenant that has more than its share, else of the one with the most.
func (f *findings) forget(tenant string) {
	if len(f.of[tenant]) <= tenantFindings {
		for name, events := range f.of {
			if len(events) > len(f.of[tenant]) {
				tenant = name
			}
		}
	}
	f.of[tenant][0] = nil
	if f.of[tenant] = f.of[tenant][1:]; len(f.of[tenant]) == 0 {
		delete(f.of, tenant)
	}
	f.all--
}

// list returns the events that a request asks for, the newest first.
func (f *findings) list(req *pb.ListFirewallEventsRequest) []*pb.FirewallEvent {
	f.mu.Lock()
	defer f.mu.Unlock()
	var found []*pb.FirewallEvent
	for tenant, events := range f.of {
		if req.GetTenant() != "" && tenant != req.GetTenant() {
			continue
		}
		for _, e := range events {
			if asksFor(req, e) {
				found = append(found, e)
			}
		}
	}
	return newest(found, req.GetLimit())
}

func asksFor(req *pb.ListFirewallEventsRequest, e *pb.FirewallEvent) bool {
	return (req.GetNamespace() == "" || req.GetNamespace() == e.GetNamespace()) &&
		(req.GetPolicy() == "" || req.GetPolicy() == e.GetPolicy()) &&
		(!req.GetRefused() || e.GetRefused()) &&
		(req.GetRule() == 0 || slices.ContainsFunc(e.GetMatches(), func(m *pb.FirewallMatch) bool { return m.GetRule() == req.GetRule() }))
}

func newest(events []*pb.FirewallEvent, limit uint32) []*pb.FirewallEvent {
	if limit == 0 {
		limit = shownFindings
	}
	slices.SortStableFunc(events, func(a, b *pb.FirewallEvent) int { return b.GetTime().AsTime().Compare(a.GetTime().AsTime()) })
	return events[:min(len(events), int(limit))]
}

// firewallService has what firewalls found.
type firewallService struct {
	pb.UnimplementedFirewallServiceServer
	api *API
}

func (f firewallService) ReportFirewallEvents(ctx context.Context, req *pb.ReportFirewallEventsRequest) (*pb.ReportFirewallEventsResponse, error) {
	c := core.CallFrom(ctx)
	for _, e := range req.GetEvents() {
		if err := c.Decide(access.Request{Verb: access.VerbDiscover, Kind: access.KindXDS, Tenant: e.GetTenant(), Namespace: e.GetNamespace()}); err != nil {
			return nil, err
		}
	}
	f.api.findings.add(req.GetEvents())
	return &pb.ReportFirewallEventsResponse{}, nil
}

func (f firewallService) ListFirewallEvents(ctx context.Context, req *pb.ListFirewallEventsRequest) (*pb.ListFirewallEventsResponse, error) {
	visible, err := visibleIn(ctx, access.VerbList, access.KindProxy, req.GetTenant(), req.GetNamespace())
	if err != nil {
		return nil, err
	}
	if err := f.api.checkFilter(ctx, visible, req.GetTenant(), req.GetNamespace()); err != nil {
		return nil, err
	}
	var all []*pb.FirewallEvent
	for _, part := range f.narrowed(req, visible) {
		events, err := f.ofAllNodes(ctx, part)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(events, func(e *pb.FirewallEvent) bool { return !visible.all(e.GetTenant(), e.GetNamespace()) })...)
	}
	return &pb.ListFirewallEventsResponse{Events: newest(all, req.GetLimit())}, nil
}

// narrowed splits a request by the tenants that the caller may see. Each node applies the limit, so
// the events of other tenants would otherwise displace the caller's.
func (f firewallService) narrowed(req *pb.ListFirewallEventsRequest, visible visibility) (parts []*pb.ListFirewallEventsRequest) {
	if visible.all(req.GetTenant(), req.GetNamespace()) {
		return append(parts, req)
	}
	for t := range f.api.cfg.Views.View().Tenants() {
		if name := t.GetName(); (req.GetTenant() == "" || req.GetTenant() == name) && visible.some(name) {
			part := proto.CloneOf(req)
			if part.Tenant = name; !visible.all(name, req.GetNamespace()) {
				part.Limit = mostFindings // some namespaces are filtered out afterwards
			}
			parts = append(parts, part)
		}
	}
	return parts
}

func (f firewallService) ofAllNodes(ctx context.Context, req *pb.ListFirewallEventsRequest) ([]*pb.FirewallEvent, error) {
	question, err := proto.Marshal(req)
	if err != nil {
		return nil, err
	}
	all := f.api.findings.list(req)
	f.api.askPeers(ctx, noderpc.Firewall, question, func(_ string, answer []byte) error {
		var list pb.ListFirewallEventsResponse
		err := proto.Unmarshal(answer, &list)
		all = append(all, list.GetEvents()...)
		return err
	})
	return all, nil
}

// HandleFirewall returns the firewall events of this node to another node of the region.
func (api *API) HandleFirewall(_ context.Context, from string, payload []byte) ([]byte, error) {
	req := &pb.ListFirewallEventsRequest{}
	if err := proto.Unmarshal(payload, req); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a request from node %q", from)
	}
	return proto.Marshal(&pb.ListFirewallEventsResponse{Events: api.findings.list(req)})
}
