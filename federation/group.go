package federation

import (
	"context"
	"crypto/tls"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/internal/recovery"
	"supercluster/federation/link"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// maxGroupForwards replaces maxForwards in a group. All its writes are forwarded, and each takes a round trip between regions.
const maxGroupForwards = 1024

// forwardLimit bounds the concurrent forwarded calls of all peers.
func (f *Federation) forwardLimit() int {
	if f.cfg.Identity.Group != nil {
		return maxGroupForwards
	}
	return maxForwards
}

// newEndpoint opens the links on this server's own port, or on that of its host.
func (f *Federation) newEndpoint(l link.Config) (*link.Endpoint, error) {
	if f.cfg.Host != nil {
		return f.cfg.Host.endpoint.Attach(l, recovery.ServerName(f.cfg.Identity.FeedKey))
	}
	return link.New(l, f.cfg.Socket)
}

// hostedAt returns the address of this server's replica of a peer, or "" if it has none.
func (f *Federation) hostedAt(peer *pb.Region) string {
	if f.cfg.AddressOf == nil || !slices.Contains(peer.GetGroup().GetMembers(), idText(f.here.Identity.RegionID)) {
		return ""
	}
	if own := f.cfg.AddressOf(f.cfg.Node); slices.Contains(peer.GetAddresses(), own) {
		return own
	}
	return ""
}

// forwardToReplica has this server's replica of the group answer a call, so that the call depends on no other server but the
// group's leader. A replica that has lost the leader leaves it to the link, which may reach another one.
func (f *Federation) forwardToReplica(ctx context.Context, replica *Federation, body []byte) ([]byte, error) {
	// The values of ctx describe the client, which the group must know only from the call.
	deadline, _ := ctx.Deadline() // Forward has set one
	call, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	answer, err := replica.answerForward(call, f.here.Identity.RegionID, body)
	if !fault.Is(err, fault.Unavailable) || ctx.Err() != nil {
		return answer, err
	}
	answer, onLink := f.forwardOnLink(ctx, replica.here.Identity.RegionID, body)
	if fault.Is(onLink, fault.Unavailable) {
		return nil, err
	}
	return answer, onLink
}

// OpenTunnels starts to carry the Raft traffic of a group between the servers of the regions whose IDs hosts returns.
func (f *Federation) OpenTunnels(hosts func() []string) *link.Tunnels {
	return f.endpoint.OpenTunnels(func(region [16]byte) bool { return slices.Contains(hosts(), idText(region)) })
}

// ChangeGroup modifies the members in the document of a group. It may call change several times.
func (f *Federation) ChangeGroup(ctx context.Context, w record.Writer, change func(*pb.Group) (*pb.Group, error)) error {
	_, err := f.peers.ChangeSelf(ctx, w, func(doc *pb.Region) (err error) {
		doc.Group, err = change(doc.GetGroup())
		return err
	})
	return err
}

// checkHost fails if a server has the identity of a group, but is not in a region that hosts it. Former members know its keys.
func (f *Federation) checkHost(server link.PeerID) error {
	p := f.peers.Find(server.Region)
	if p == nil || p.Doc.GetGroup() == nil {
		return nil
	}
	known := server.Host == f.here.Identity.RegionID || f.peers.Find(server.Host) != nil
	if !known || f.peers.IsGroup(server.Host) || !slices.Contains(peering.HostsOf(p.Doc.GetGroup()), idText(server.Host)) {
		return fault.New(fault.Unauthenticated, "server %s is not in a member region of %s", server.Server, p.Doc.GetName())
	}
	return nil
}

// requireHosts adds checkHost to the handshake of links.
func (f *Federation) requireHosts(l *link.Config) {
	identify := l.Identify
	l.Identify = func(state tls.ConnectionState) (link.PeerID, error) {
		server, err := identify(state)
		if err == nil {
			err = f.checkHost(server)
		}
		return server, err
	}
}

// dropFormerHosts closes the connections that checkHost would no longer accept.
func (f *Federation) dropFormerHosts() {
	for _, c := range f.endpoint.Conns() {
		if err := f.checkHost(c.Peer().PeerID); err != nil && !c.Joining() {
			c.Close(fault.New(fault.Unavailable, "%v", err))
		}
	}
}

// FollowHosts removes, unlinks and readmits the peers of a group as most of its members have. document returns that of a
// region which returns, or nil.
func (f *Federation) FollowHosts(ctx context.Context, document func([16]byte) *pb.Region) error {
	return f.members.FollowHosts(ctx, document)
}

// AskAboutSurvival calls Config.Survival of a member of a shared tenant. Only the leader can.
func (f *Federation) AskAboutSurvival(ctx context.Context, peer [16]byte, tenant uint32, question []byte) ([]byte, error) {
	var uid [16]byte
	if err := f.here.Read(func(r state.Reader) (err error) {
		uid, err = tenantUID(r, tenant)
		return err
	}); err != nil {
		return nil, err
	}
	return f.uplinks.Ask(ctx, peer, rpc.Survival, append(uid[:], question...))
}

func (f *Federation) answerSurvival(ctx context.Context, peer [16]byte, payload []byte) ([]byte, error) {
	if f.cfg.Survival == nil || len(payload) < len(peer) {
		return nil, fault.New(fault.Unsupported, "this region cannot take part in a group")
	}
	if err := f.rejectWhileHealing(); err != nil {
		return nil, err
	}
	tenant, err := f.linkedTenant(peer, [16]byte(payload))
	if err != nil {
		return nil, err
	}
	if !f.SharedWith(peer, tenant) {
		return nil, fault.New(fault.Denied, "region %q does not share the tenant with %q",
			f.peers.Name(f.here.Identity.RegionID), f.peers.Name(peer))
	}
	return f.cfg.Survival(ctx, peer, tenant, payload[len(peer):])
}
