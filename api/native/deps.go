package native

import (
	"context"
	"io"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
)

// SecretValues serves the values of secrets. Package api/secrets implements it.
type SecretValues interface {
	pb.SecretServiceServer
	// DeleteSecret is DeleteResource for a secret that is not destroyed.
	DeleteSecret(ctx context.Context, req *pb.DeleteResourceRequest) (*pb.DeleteResourceResponse, error)
}

// Region is the replicated store. Package region implements it.
type Region interface {
	core.Region
	Nodes() []regioninfo.NodeStatus
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
	Alive() []string
	Leaderless() time.Duration
	Backup(ctx context.Context, w io.Writer, version string, at time.Time) (backup.Trailer, error)
	StateHash(ctx context.Context) (regioninfo.Hashes, error)
}

// Views provides the registry's view. Package registry/live implements it.
type Views interface {
	core.Views
	core.Follower
}

// Proxies describes the xDS clients of this node. Package xds implements it.
type Proxies interface {
	Proxies() []*pb.Proxy
	// Traffic is what the Envoys among them handle, by service, route or proxy.
	Traffic(by pb.TrafficBy) []*pb.Traffic
	// TrafficHistory returns this node's part of the history of a service, a route or a proxy.
	TrafficHistory(req *pb.GetTrafficHistoryRequest) *pb.GetTrafficHistoryResponse
	// Applied counts for records of one tenant the clients that they concern, and those that have them. It fails if this node does not have
	// the newest writes in time.
	Applied(ctx context.Context, all []*pb.TrafficStatus) error
	// Preview says what would change for clients if some records of a tenant were written.
	Preview(ctx context.Context, tenant string, records []*pb.Resource) ([]*pb.TrafficChange, error)
}

// Federation manages the exchange with other regions. Package federation implements it. Only the
// leader has links to other regions.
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
