package server

import (
	"context"
	"io"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/region"
	"supercluster/region/backup"
	"supercluster/region/record"
)

// Region is the replicated store, as package region gives it.
type Region interface {
	core.Region
	Nodes() []region.NodeStatus
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
	Alive() []string
	Leaderless() time.Duration
	Backup(ctx context.Context, w io.Writer, version string, at time.Time) (backup.Trailer, error)
	StateHash(ctx context.Context) (region.Hashes, error)
}

// Views is the registry's view, as package registry/live gives it.
type Views interface {
	core.Views
	core.Follower
}

// Proxies is the list of connected xDS clients, as package xds gives it.
type Proxies interface {
	Proxies() []*pb.Proxy
	// Traffic is what the Envoys among them handle, by service, route or proxy.
	Traffic(by pb.TrafficBy) []*pb.Traffic
	// Applied counts for records of one tenant the clients that they concern, and those that have them. It fails if this node does not have
	// the newest writes in time.
	Applied(ctx context.Context, all []*pb.TrafficStatus) error
	// Preview says what would change for clients if some records of a tenant were written.
	Preview(ctx context.Context, tenant string, records []*pb.Resource) ([]*pb.TrafficChange, error)
}

// Federation is this node's part of the exchange with other regions, as package federation gives it. The links to other
// regions are on the node that leads.
type Federation interface {
	Status(ctx context.Context) (*pb.GetFederationResponse, error)
	Peers() ([]*pb.Peer, error)
	Links() *pb.ListLinksResponse
	ChannelList() ([]*pb.ChannelStatus, error)
	Verify(ctx context.Context, timeout time.Duration) (*pb.VerifyResponse, error)
	Quarantine(limit int) (*pb.ListQuarantineResponse, error)

	SetChannel(ctx context.Context, c *pb.Channel, w record.Writer) (*pb.Channel, error)
	Import(ctx context.Context, region string, terms []*pb.Term, w record.Writer) error
	Invite(ctx context.Context, lifetime time.Duration, w record.Writer) (*pb.Invitation, error)
	Accept(ctx context.Context, inv *pb.Invitation, w record.Writer) (*pb.Peer, error)
	RemovePeer(ctx context.Context, name string, w record.Writer) error
	Rename(ctx context.Context, name string, w record.Writer) (*pb.Region, error)
	Unfence(ctx context.Context, w record.Writer) (incarnation uint64, err error)
	// SetCost says what it costs to reach a region; nil: the round trip as measured.
	SetCost(ctx context.Context, name string, cost *time.Duration, w record.Writer) ([]*pb.RegionCost, error)

	// RegionID finds a region by name, former name or id; this one too.
	RegionID(name string) ([16]byte, error)
	// AwaitRegion waits until this node knows a region, or does not any more; it fails only with ctx.
	AwaitRegion(ctx context.Context, region [16]byte, known bool) error
	// Tenants asks a peer for its tenant of a name, and gets those that are linked too; it needs the link to it.
	Tenants(ctx context.Context, region [16]byte, name string) (*pb.ListTenantsResponse, error)
	LinkTenant(ctx context.Context, region, remote [16]byte, tenant uint32, w record.Writer) error
	// Linked gives the tenant of a region that is shown under one of this region.
	Linked(region [16]byte, tenant uint32) (remote [16]byte, found bool, err error)
	Placements(tenantOf func(id uint32) string) ([]*pb.Placement, error)
	// Hides counts the records that a change of placements would take out of sight.
	Hides(tenant, namespace uint32, p *pb.Placement, removed bool) ([]federation.Hidden, error)
	// Shown counts what of a region is shown here and has a home, under one tenant, 0: under all.
	Shown(region [16]byte, tenant uint32) (federation.Hidden, error)
}

// MethodAsk is the method of the node channel by which a node hands a question about other regions to the node that
// leads and so holds the links. The composition root gives Server.HandleAsk to Region.Handle under it.
const MethodAsk uint8 = 7

// MethodProxies is the method of the node channel that lists a node's proxies. The composition root gives
// Server.HandleProxies to Region.Handle under it.
const MethodProxies uint8 = 3

// MethodTraffic is the method of the node channel that says what a node's Envoys handle. The composition root gives Server.HandleTraffic to
// Region.Handle under it.
const MethodTraffic uint8 = 11

// MethodApplied is the method of the node channel that counts a node's clients for records that configure them. The composition root gives
// Server.HandleApplied to Region.Handle under it.
const MethodApplied uint8 = 12

// MethodFirewall is the method of the node channel that says what firewalls told a node. The composition root gives Server.HandleFirewall to
// Region.Handle under it.
const MethodFirewall uint8 = 13

// MethodPreview is the method of the node channel that says what would change for a node's clients if some records were written. The
// composition root gives Server.HandlePreview to Region.Handle under it.
const MethodPreview uint8 = 14
