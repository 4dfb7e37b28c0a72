package federation

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/progress"
	"supercluster/federation/removal"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/state"
)

// MethodForward is the method of the node channel by which a node has the leader forward a call, since only the leader has links.
const MethodForward = noderpc.Forward

// ForwardedCall is a call of a client in one region (the origin) about a record that has its home in another. It is forwarded once: a region that is not the
// home refuses it.
type ForwardedCall struct {
	Origin      [16]byte // region in which the client made it
	OriginName  string   // set by the home
	RuleName    string   // set by the home: the name of the origin in the rules of the home; empty if only its id is valid there
	Principal   string
	Role        string
	RequestID   string
	Method      string // full gRPC method
	Request     []byte // encoded request
	TraceParent string // W3C trace context; empty without one
	// Tenant is the number of the tenant that the request is about: of the origin's tenant there, of the linked tenant at the home.
	Tenant uint32
	// Groups are the single sign-on groups of the caller in the origin.
	Groups []string
	// Scope, if set, replaces Role and limits the call to the linked tenant or to one of its namespaces.
	Scope *pb.ForwardedScope
	// Removal is set by the receiving region for a request to remove a peer, which concerns no tenant.
	Removal *removal.Grant
}

// Homes is what the API needs for records with a home in another region: which region that is, how far its data has arrived here, and forwarding.
type Homes struct {
	*peering.Registry
	*progress.Tracker
	f *Federation
}

// Homes returns these methods.
func (f *Federation) Homes() Homes { return Homes{f.peers, f.progress, f} }

// CheckVisible fails if a record of this region would hide a write that is forwarded to its home.
func (h Homes) CheckVisible(k record.Key, home string) error {
	return h.f.placements.CheckVisible(k, home)
}

// Forward makes a call in another region and returns the encoded answer. A node that does not lead sends it through the leader.
func (h Homes) Forward(ctx context.Context, region [16]byte, c *ForwardedCall) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, hopTime(ctx))
	defer cancel()
	f := h.f
	body, err := f.encodeForward(ctx, c)
	if err != nil {
		return nil, err
	}
	if replica := f.hosted.Load(); replica != nil && replica.here.Identity.RegionID == region {
		return f.forwardToReplica(ctx, replica, body)
	}
	return f.forwardOnLink(ctx, region, body)
}

func (f *Federation) forwardOnLink(ctx context.Context, region [16]byte, body []byte) ([]byte, error) {
	if leads, _ := f.here.Store.Leads(); leads {
		return f.relays.forward(ctx, region, body)
	}
	return f.throughLeader(ctx, region, body)
}

// throughLeader calls HandleForward on the leader.
func (f *Federation) throughLeader(ctx context.Context, region [16]byte, body []byte) ([]byte, error) {
	leader := f.here.Store.Leader()
	if leader == "" || leader == f.here.Node {
		return nil, fault.New(fault.Unavailable, "no node of this region currently holds the federation links; try again")
	}
	reply, err := f.here.Store.Call(ctx, leader, MethodForward, append(region[:], body...))
	switch fault.KindOf(err) {
	case fault.Deadline, fault.Canceled:
		if err != nil {
			return nil, fault.Wrap(fault.OutcomeUnknown, err, "the node that holds the federation links did not respond in time").
				WithHint("retry with the same request id, or read the record to check the outcome")
		}
	}
	if err != nil {
		return nil, err
	}
	a := rpc.DecodeAnswer(reply)
	return a.Body, a.Err
}

// hopTime returns the timeout for the next hop: the remaining time of the client less a tenth, at most 250 ms, for returning an error.
func hopTime(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return rpc.Timeout
	}
	left := time.Until(deadline)
	return min(left-min(left/10, 250*time.Millisecond), rpc.Timeout)
}

// encodeForward encodes a call, with the id of the tenant that is valid in all regions.
func (f *Federation) encodeForward(ctx context.Context, c *ForwardedCall) ([]byte, error) {
	m := &pb.ForwardedCall{
		Principal: c.Principal, Role: c.Role, RequestId: c.RequestID, Method: c.Method, Request: c.Request, TraceParent: c.TraceParent,
		Groups: c.Groups, Scope: c.Scope,
	}
	if deadline, ok := ctx.Deadline(); ok {
		m.Timeout = durationpb.New(time.Until(deadline))
	}
	err := f.here.Read(func(r state.Reader) error {
		uid, err := tenantUID(r, c.Tenant)
		m.Tenant = uid[:]
		return err
	})
	if err != nil {
		return nil, err
	}
	return local.Encode(m)
}

// tenantUID returns the id of a tenant between regions; zero if none of its namespaces is federated.
func tenantUID(r state.Reader, tenant uint32) (uid [16]byte, err error) {
	err = state.EachFederated(r, func(t, _ uint32, s *record.FederatedNamespace) error {
		if t == tenant {
			uid = s.Tenant
		}
		return nil
	})
	return uid, err
}

// HandleForward forwards a call for another node of this region.
func (f *Federation) HandleForward(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	if len(payload) < 16 {
		return nil, fault.New(fault.Invalid, "a forwarded call does not specify a region")
	}
	send := f.relays.forward
	if [16]byte(payload) == relayedPacket && len(payload) >= 32 {
		send, payload = f.relays.sendOnLink, payload[16:]
	}
	body, err := send(ctx, [16]byte(payload), payload[16:])
	return rpc.AppendAnswer(nil, body, err), nil
}

// answerForward executes a call that a peer forwarded. The rules of this region decide whether it is allowed.
func (f *Federation) answerForward(ctx context.Context, from [16]byte, payload []byte) ([]byte, error) {
	if f.cfg.Forward == nil {
		return nil, fault.New(fault.Unsupported, "this region does not accept calls from other regions")
	}
	defer f.forwards.Add(-1)
	if f.forwards.Add(1) > int64(f.forwardLimit()) {
		return nil, fault.New(fault.Busy, "region %q is already handling %d calls from other regions, which is the limit",
			f.peers.Name(f.here.Identity.RegionID), f.forwardLimit()).WithRetryAfter(100 * time.Millisecond)
	}
	m := &pb.ForwardedCall{}
	if err := proto.Unmarshal(payload, m); err != nil || len(m.GetTenant()) != 16 {
		return nil, fault.New(fault.Invalid, "a forwarded call is malformed")
	}
	if err := f.rejectWhileHealing(); err != nil {
		return nil, err
	}
	tenant, err := f.linkedTenant(from, [16]byte(m.GetTenant()))
	if err != nil {
		return nil, err
	}
	timeout := m.GetTimeout().AsDuration()
	if timeout > 0 {
		if m.GetSent() != 0 {
			timeout -= time.Duration(f.progress.Ages.Stamp() - m.GetSent())
		}
		if timeout <= 0 {
			return nil, fault.New(fault.Unavailable, "the call reached region %q after its deadline; nothing was changed", f.peers.Name(f.here.Identity.RegionID))
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	return f.cfg.Forward(ctx, &ForwardedCall{
		Origin: from, OriginName: f.peers.Name(from), RuleName: f.peers.RuleName(from), Principal: m.GetPrincipal(), Role: m.GetRole(), RequestID: m.GetRequestId(),
		Method: m.GetMethod(), Request: m.GetRequest(), TraceParent: m.GetTraceParent(), Tenant: tenant,
		Groups: m.GetGroups(), Scope: m.GetScope(),
	})
}

// rejectWhileHealing fails while the records, peers and bindings of this region may be outdated.
func (f *Federation) rejectWhileHealing() error {
	return f.here.Read(func(r state.Reader) error {
		row, _, err := state.ReadFederation(r)
		if err != nil || row.Fence != record.FenceHealing {
			return err
		}
		return fault.New(fault.Unavailable, "region %q is fenced while it recovers its records from its peers; nothing was changed", f.peers.Name(f.here.Identity.RegionID)).
			WithHint("try again later; `supercluster federation status` in that region shows what it is waiting for").WithRetryAfter(time.Second)
	})
}

// linkedTenant returns the tenant of this region that is linked to a tenant of a peer.
func (f *Federation) linkedTenant(from, uid [16]byte) (tenant uint32, err error) {
	err = f.here.Read(func(r state.Reader) error {
		alias, _, _, err := state.FindRegion(r, from)
		if err != nil {
			return err
		}
		links, err := state.Links(r, alias)
		for _, l := range links {
			if l.Remote == uid {
				tenant = l.Tenant
			}
		}
		return err
	})
	if err == nil && tenant == 0 {
		err = fault.New(fault.Denied, "region %q has no tenant linked to the tenant that region %q requested",
			f.peers.Name(f.here.Identity.RegionID), f.peers.Name(from)).WithHint("link the tenants in that region; see supercluster tenant link --help")
	}
	return tenant, err
}

// tenants returns tenants of this region to a peer that wants to link one: the one with this name, and those that are linked to the peer's tenants. It does not
// show others.
func (f *Federation) tenants(from [16]byte, name string) ([]byte, error) {
	list := &pb.ListTenantsResponse{}
	err := f.here.Read(func(r state.Reader) error {
		alias, _, _, err := state.FindRegion(r, from)
		if err != nil {
			return err
		}
		links, err := state.Links(r, alias)
		if err != nil {
			return err
		}
		return state.Load(r, []record.Kind{record.KindTenant}, func(rec record.Record) error {
			t := &pb.Tenant{}
			if proto.Unmarshal(rec.Value, t) != nil {
				return nil
			}
			linked := slices.ContainsFunc(links, func(l state.TenantLink) bool { return uint64(l.Tenant) == rec.Attributes.Flags })
			if linked || t.GetName() == name {
				list.Tenants = append(list.Tenants, &pb.Tenant{Name: t.GetName(), Uid: t.GetUid()})
			}
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return local.Encode(list)
}

// Tenants asks a peer for its tenant with a name. The answer also contains its tenants that are linked to those of this region.
func (a Admin) Tenants(ctx context.Context, region [16]byte, name string) (*pb.ListTenantsResponse, error) {
	if region == a.f.here.Identity.RegionID {
		return nil, fault.Field("region", "%q is the local region", a.f.peers.Name(region)).
			WithHint("specify a peer; `supercluster region peer ls` lists the regions")
	}
	list := &pb.ListTenantsResponse{}
	body, err := a.f.uplinks.Ask(ctx, region, rpc.Tenants, []byte(name))
	if err != nil {
		return nil, err
	}
	if err := proto.Unmarshal(body, list); err != nil {
		return nil, fault.New(fault.Invalid, "the peer's tenant list is malformed")
	}
	return list, nil
}
