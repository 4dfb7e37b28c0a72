package native

import (
	"context"
	"encoding/hex"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
	"supercluster/registry"
	"supercluster/registry/access"
)

// clusterService tells how the region is.
type clusterService struct {
	pb.UnimplementedClusterServiceServer
	api *API
}

func (k clusterService) GetStatus(ctx context.Context, req *pb.GetStatusRequest) (*pb.GetStatusResponse, error) {
	c, full := core.CallFrom(ctx), access.Request{Verb: access.VerbGet, Kind: access.KindCluster}
	if hasRoles(&c.Principal) && !c.Principal.Allows(full) && !req.GetStateHash() {
		return k.basicStatus(), nil
	}
	if err := c.Decide(full); err != nil {
		return nil, err
	}
	st := k.api.cfg.Region.Status()
	resp := &pb.GetStatusResponse{
		Region: k.api.cfg.Views.View().CurrentName(), RegionId: hex.EncodeToString(st.RegionID[:]), Node: st.Node, Version: k.api.cfg.Version,
		Leader: st.Leader, Term: st.Term, AppliedIndex: st.Applied,
		Revision: st.Positions.Data, CompactedRevision: st.Compacted.Data, PurgedRevision: st.Purged.Data,
		Age: durationpb.New(st.Age), Keys: st.Keys, Bytes: st.Bytes,
		Started: timestamppb.New(k.api.started), Dev: k.api.cfg.Dev,
		Proxies: uint32(k.api.proxies(k.api.peerTimeout()).LocalCount()), FeatureLevel: st.FeatureLevel,
		Backup:       k.api.backups.status(),
		Certificates: k.certificates(), VersionLevel: st.VersionLevel, NodesBehind: st.Behind, ManualFinish: st.ManualFinish,
	}
	resp.Secrets = k.secretsStatus(ctx, req.GetReadSecrets())
	if st.Leaderless > 0 {
		resp.Leaderless = durationpb.New(st.Leaderless)
	}
	for _, n := range k.api.cfg.Region.Nodes() {
		if !n.Alive {
			resp.DeadNodes = append(resp.DeadNodes, n.Name)
		}
	}
	if st.Held != nil {
		resp.Alarms = append(resp.Alarms, st.Held.Text())
	}
	for _, a := range st.Alarms {
		resp.Alarms = append(resp.Alarms, alarmText(a, k.api.cfg.Region.Nodes()))
	}
	if reader, err := (auditService{api: k.api}).reader(); err == nil {
		resp.Alarms = append(resp.Alarms, reader.Alarms(ctx)...)
	}
	if req.GetStateHash() {
		return resp, k.hashState(ctx, resp)
	}
	return resp, nil
}

// basicStatus tells a caller without `get cluster` whether the region works. It omits everything that
// describes the data or the proxies of all tenants. Clients recognize it by the absence of Started.
func (k clusterService) basicStatus() *pb.GetStatusResponse {
	st := k.api.cfg.Region.Status()
	resp := &pb.GetStatusResponse{
		Region: k.api.cfg.Views.View().CurrentName(), RegionId: hex.EncodeToString(st.RegionID[:]), Node: st.Node, Version: k.api.cfg.Version, Leader: st.Leader,
		Revision: st.Positions.Data, CompactedRevision: st.Compacted.Data, PurgedRevision: st.Purged.Data,
		Age: durationpb.New(st.Age), Dev: k.api.cfg.Dev, FeatureLevel: st.FeatureLevel,
	}
	if st.Leaderless > 0 {
		resp.Leaderless = durationpb.New(st.Leaderless)
	}
	return resp
}

func (k clusterService) ListMembers(ctx context.Context, _ *pb.ListMembersRequest) (*pb.ListMembersResponse, error) {
	if err := core.CallFrom(ctx).Decide(access.Request{Verb: access.VerbList, Kind: access.KindCluster}); err != nil {
		return nil, err
	}
	// All three ask every node: one that is silent costs the time of one question.
	var certificates map[string]*pb.Certificate
	var asking sync.WaitGroup
	asking.Go(func() { certificates = k.nodeCertificates(ctx) })
	var progress map[string]string
	if members := k.api.cfg.Members; members != nil {
		asking.Go(func() { progress = members.Progress(ctx) })
	}
	connected := k.api.proxies(k.api.peerTimeout()).Counts(ctx)
	asking.Wait()
	resp := &pb.ListMembersResponse{}
	for _, n := range k.api.cfg.Region.Nodes() {
		resp.Members = append(resp.Members, &pb.Member{
			Node: &pb.Node{
				Name: n.Name, Replica: n.Replica, GrpcAddress: n.GRPC, HttpAddress: n.HTTP, RaftAddress: n.Raft,
				FeatureLevel: n.FeatureLevel,
			},
			Leader: n.Leader, Alive: n.Alive, LastHeard: durationpb.New(n.LastHeard), Proxies: uint32(connected[n.Name]), Self: n.Self,
			Certificate: certificates[n.Name], Role: string(n.Role), Progress: progress[n.Name],
		})
	}
	return resp, nil
}

func (k clusterService) ListServers(context.Context, *pb.ListServersRequest) (*pb.ListServersResponse, error) {
	id := k.api.cfg.Region.Status().RegionID
	resp := &pb.ListServersResponse{RegionId: hex.EncodeToString(id[:])}
	for _, n := range k.api.cfg.Region.Nodes() {
		switch address := n.HTTPAddress(); {
		case address == "":
		case n.Self:
			resp.HttpAddresses = slices.Insert(resp.HttpAddresses, 0, address)
		default:
			resp.HttpAddresses = append(resp.HttpAddresses, address)
		}
	}
	return resp, nil
}

func (k clusterService) Compact(ctx context.Context, req *pb.CompactRequest) (*pb.CompactResponse, error) {
	if err := core.CallFrom(ctx).Decide(access.Request{Verb: access.VerbAdmin, Kind: access.KindCluster, Name: "compact"}); err != nil {
		return nil, err
	}
	op := record.Op{Type: record.OpCompact, Compact: &record.Compact{Shard: record.ShardData, Revision: req.GetRevision()}}
	if _, err := k.api.core.Writes.Propose(ctx, op); err != nil {
		if e, ok := fault.As(err); ok && e.Field == "" && (e.Kind == fault.Compacted || e.Kind == fault.FutureRevision) {
			named := *e
			named.Field = "revision"
			return nil, &named
		}
		return nil, err
	}
	return &pb.CompactResponse{CompactedRevision: req.GetRevision()}, nil
}

// alarmText names an alarm and the node that raised it.
func alarmText(a record.Alarm, nodes []regioninfo.NodeStatus) string {
	what := "unknown alarm"
	if a.Kind == record.AlarmNoSpace {
		what = "no space: writes that use more space are rejected, deletes and compaction still work"
	}
	for _, n := range nodes {
		if n.Replica == a.Replica {
			return what + " (raised by " + n.Name + ")"
		}
	}
	return what
}

// HandleCertificate returns this node's certificate to another node of the region.
func (api *API) HandleCertificate(context.Context, string, []byte) ([]byte, error) {
	return proto.Marshal(clusterService{api: api}.ownCertificate())
}

func (k clusterService) certificates() []*pb.Certificate {
	if k.api.cfg.Certificates == nil {
		return nil
	}
	return k.api.cfg.Certificates()
}

// ownCertificate is that of this node as a server; nil without TLS.
func (k clusterService) ownCertificate() *pb.Certificate {
	for _, c := range k.certificates() {
		if c.GetUse() == "server" {
			return c
		}
	}
	return nil
}

// nodeCertificates gives the certificate of every node that answers, by name.
func (k clusterService) nodeCertificates(ctx context.Context) map[string]*pb.Certificate {
	own := k.ownCertificate()
	if own == nil {
		return nil // the region has no TLS
	}
	all := map[string]*pb.Certificate{k.api.cfg.Node: own}
	k.api.askPeers(ctx, noderpc.Certificate, nil, func(node string, answer []byte) error {
		c := &pb.Certificate{}
		if err := proto.Unmarshal(answer, c); err != nil {
			return err
		}
		all[node] = c
		return nil
	})
	return all
}

// secretsStatus reports the secrets that this node cannot decrypt. It names records of all tenants,
// so it is nil for a caller who may not list them. With read, it also reads every stored secret.
func (k clusterService) secretsStatus(ctx context.Context, read bool) *pb.SecretsStatus {
	if !access.Decide(core.CallFrom(ctx).Principal, access.Request{Verb: access.VerbList, Kind: access.KindCluster}).Allow {
		return nil
	}
	key := k.api.cfg.Secrets
	status := &pb.SecretsStatus{Problems: registry.SecretProblems(k.api.cfg.Views.View(), key)}
	if key != nil {
		status.KeyId = key.ID()
	}
	if ring := k.api.cfg.Ring; ring != nil {
		ring.Status(ctx).AddTo(status)
	}
	if read && !status.GetSealed() {
		k.readSecrets(ctx, status)
	}
	return status
}

// readSecrets uses half of the time that is left, so that the response still arrives.
func (k clusterService) readSecrets(ctx context.Context, status *pb.SecretsStatus) {
	within := time.Second
	if deadline, ok := ctx.Deadline(); ok {
		within = time.Until(deadline) / 2
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	status.AllRead = true
	for _, unreadable := range k.api.cfg.Unreadable {
		some, err := unreadable(ctx)
		status.Unreadable, status.AllRead = append(status.Unreadable, some...), status.GetAllRead() && err == nil
	}
}
