package callgraph

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/workload"
)

// Part returns this node's part of a graph, for Merge. It reads the tenant, the window and, unless it is
// empty, the namespace of the request.
func (s *Store) Part(req *pb.GetServiceGraphRequest, now time.Time) *pb.GetServiceGraphResponse {
	p := periodOf(req.GetWindow().AsDuration(), now)
	part := &pb.GetServiceGraphResponse{Window: durationpb.New(min(now.Sub(p.start()), now.Sub(s.started)))}
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tenants[req.GetTenant()]
	if t == nil {
		return part
	}
	part.Truncated = !t.dropped.Before(p.start())
	for k, e := range t.edges {
		if req.GetNamespace() != "" && k.namespace != req.GetNamespace() {
			continue
		}
		if sum := e.sum(p); sum.allowed > 0 || sum.denied > 0 || sum.open > 0 {
			// Calls are counted when they end. Until then, those in progress are a lower bound.
			part.Edges = append(part.Edges, &pb.GraphEdge{
				SourceId: k.caller, Namespace: k.namespace, Destination: k.destination, Protocol: k.protocol, Encrypted: k.encrypted,
				Allowed: max(sum.allowed, uint64(sum.open)), Audited: max(sum.audited, uint64(sum.openAudited)), Denied: sum.denied,
				LastSeen: timestamppb.New(e.last), Responses: sum.responses.message(),
			})
		}
	}
	return part
}

// Handle serves noderpc.ServiceGraph.
func (s *Store) Handle(_ context.Context, from string, payload []byte) ([]byte, error) {
	req := &pb.GetServiceGraphRequest{}
	if err := proto.Unmarshal(payload, req); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a request from node %q", from)
	}
	return proto.Marshal(s.Part(req, time.Now()))
}

// Merge adds up the parts of a tenant's graph, and names the callers as that tenant's intentions do. It
// modifies the parts.
func Merge(parts []*pb.GetServiceGraphResponse, tenant, region string, trust *workload.Trust) *pb.GetServiceGraphResponse {
	out, edges := &pb.GetServiceGraphResponse{}, map[edgeKey]*pb.GraphEdge{}
	window := time.Second
	for _, part := range parts {
		window, out.Truncated = max(window, part.GetWindow().AsDuration()), out.GetTruncated() || part.GetTruncated()
		for _, e := range part.GetEdges() {
			k := edgeKey{e.GetNamespace(), e.GetDestination(), e.GetSourceId(), e.GetEncrypted(), e.GetProtocol()}
			sum := edges[k]
			if sum == nil {
				edges[k], out.Edges = e, append(out.Edges, e)
				continue
			}
			sum.Allowed, sum.Denied, sum.Audited = sum.GetAllowed()+e.GetAllowed(), sum.GetDenied()+e.GetDenied(), sum.GetAudited()+e.GetAudited()
			sum.Responses = mergeResponses(sum.GetResponses(), e.GetResponses())
			if e.GetLastSeen().AsTime().After(sum.GetLastSeen().AsTime()) {
				sum.LastSeen = e.GetLastSeen()
			}
		}
	}
	out.Window = durationpb.New(window.Round(time.Second))
	for _, e := range out.GetEdges() {
		e.Rate = float64(e.GetAllowed()+e.GetDenied()) / window.Seconds()
		nameCaller(e, tenant, region, trust)
	}
	slices.SortFunc(out.Edges, func(a, b *pb.GraphEdge) int {
		return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetDestination(), b.GetDestination()),
			cmp.Compare(a.GetSource(), b.GetSource()), cmp.Compare(a.GetSourceId(), b.GetSourceId()), cmp.Compare(a.GetProtocol(), b.GetProtocol()))
	})
	return out
}

// nameCaller fills in the source of an edge. A caller that no intention can name, because its domain is
// no longer trusted or its tenant is not linked, keeps its SPIFFE ID as its name and has no tenant.
func nameCaller(e *pb.GraphEdge, tenant, region string, trust *workload.Trust) {
	domain, n, ok := workload.ParseID(e.GetSourceId())
	if !ok {
		return
	}
	if e.GetEncrypted() {
		n.Tenant, region = localTenant(trust, domain, n.Tenant)
	} else {
		e.SourceId = "" // no certificate was presented
	}
	e.Source, e.SourceRegion = n.Short(), region
	switch {
	case n.Tenant == "":
		e.Source = e.GetSourceId()
		return
	case n.Tenant != tenant:
		e.Source = n.Tenant + "/" + n.Namespace + "/" + n.Short()
	case n.Namespace != e.GetNamespace():
		e.Source = n.Namespace + "/" + n.Short()
	}
	e.SourceTenant, e.SourceNamespace = n.Tenant, n.Namespace
}

// localTenant returns the local name of a tenant of a trust domain, if it has one, and the domain's region.
func localTenant(trust *workload.Trust, domain, tenant string) (local, region string) {
	for _, d := range trust.All() {
		if d.Name != domain {
			continue
		}
		if d.Local {
			return tenant, d.Region
		}
		for here, there := range d.Tenants {
			if there == tenant {
				return here, d.Region
			}
		}
		return "", d.Region
	}
	return "", ""
}
