package xds

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// Proxies returns the connected clients by id, with what each was sent, acknowledged and rejected.
func (s *Server) Proxies() []*pb.Proxy { return s.ProxiesWhere(func(string) bool { return true }) }

// ProxyIDs returns the ID of each connected client, in no order.
func (s *Server) ProxyIDs() []string {
	streams := s.snapshot()
	ids := make([]string, len(streams))
	for n, st := range streams {
		ids[n] = st.name()
	}
	return ids
}

// ProxiesWhere is Proxies for the clients whose IDs are wanted.
func (s *Server) ProxiesWhere(wanted func(id string) bool) []*pb.Proxy {
	now := time.Now()
	streams := slices.DeleteFunc(s.snapshot(), func(st *stream) bool { return !wanted(st.name()) })
	proxies := make([]*pb.Proxy, 0, len(streams))
	needs := newNeeds(s.variants.published(), now)
	for _, st := range streams {
		p := st.proxy(now)
		p.Warnings = append(needs.warnings(st.session.Load()), s.loadWarnings(st.session.Load().client)...)
		p.Warnings = slices.Concat(p.Warnings, consumerClient{st}.warnings(), healingWarnings(st.session.Load()))
		if c := st.session.Load().client; c.guest != nil {
			p.GuestFrom, p.Warnings = c.guest.region, append(p.Warnings, s.guestWarnings(c)...)
		}
		s.describeIdentity(st.session.Load(), p)
		proxies = append(proxies, p)
	}
	slices.SortFunc(proxies, func(a, b *pb.Proxy) int {
		if c := cmp.Compare(a.GetId(), b.GetId()); c != 0 {
			return c
		}
		return a.GetConnected().AsTime().Compare(b.GetConnected().AsTime())
	})
	return proxies
}

// ProxyCount returns the number of connected clients.
func (s *Server) ProxyCount() int { return len(s.snapshot()) }

func (st *stream) proxy(now time.Time) *pb.Proxy {
	s := st.session.Load()
	protocol := "sotw"
	if st.delta {
		protocol = "delta"
	}
	p := &pb.Proxy{
		Id:        s.client.id,
		Client:    s.client.kindName(),
		Role:      string(s.client.role),
		UserAgent: s.client.agent,
		Version:   s.client.version,
		Address:   st.address,
		Node:      st.server.cfg.Node,
		Zone:      s.client.zone,
		Protocol:  protocol,
		Connected: timestamppb.New(st.connected),
		Types:     s.types(now),
		Tenant:    s.client.namespace.Tenant,
		Namespace: s.client.namespace.Namespace,

		Transparent: s.client.claim.transparent,
		WorkingSet:  s.describeWorkingSet(),
		Service:     s.client.claim.service,
	}
	if s.client.listen.IsValid() {
		p.Listen = s.client.listen.String()
	}
	if s.client.role == ir.RoleEdge {
		p.Gateway = s.client.gateway
	}
	for _, u := range s.client.claim.upstreams {
		p.Upstreams = append(p.Upstreams, u.String())
	}
	return p
}

// types returns the state of each type that the client subscribed to.
func (s *session) types(now time.Time) []*pb.ProxyType {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock() // other streams change our subscriptions' positions too
	defer s.cache.mu.RUnlock()
	var types []*pb.ProxyType
	for t := range s.subscriptions {
		sub := &s.subscriptions[t]
		if !sub.requested || s.inside && sub.typ == resources.VirtualHost {
			continue
		}
		pt := &pb.ProxyType{
			Type: sub.typ.String(), Subscribed: uint32(sub.named.len()), Wildcard: sub.wildcard,
			Pending: sub.pending, Nacks: sub.nacks,
		}
		if sub.answered() {
			pt.VersionSent = resources.VersionText(sub.sentHash)
		}
		if !sub.ackedAt.IsZero() {
			pt.VersionAcked = resources.VersionText(sub.ackedHash)
			pt.AckedAge = durationpb.New(now.Sub(sub.ackedAt))
		}
		if last := len(sub.rejections) - 1; last >= 0 {
			r := sub.rejections[last]
			if open := s.acceptance.openRejection(sub); open != nil {
				r, pt.Nack = open, open.text
			}
			pt.NackTime = timestamppb.New(r.at)
		}
		if sub.typ == resources.Secret {
			s.slots.describe(pt, sub)
		}
		if sub.typ == resources.Filter {
			pt.Subscribed = uint32(len(s.filters.subscribed))
		}
		sub.eachHeld(func(h *heldBack) { pt.HeldBack = append(pt.HeldBack, h.rejectionOn(s.node)) })
		types = append(types, pt)
	}
	return types
}

// outstanding returns the number of unacknowledged bytes.
func (s *session) outstanding() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inFlight
}

// oldest returns when the oldest unacknowledged response was sent; zero if there is none.
func (s *session) oldest() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	var at time.Time
	for t := range s.subscriptions {
		if sub := &s.subscriptions[t]; sub.pending && (at.IsZero() || sub.sentAt.Before(at)) {
			at = sub.sentAt
		}
	}
	return at
}
