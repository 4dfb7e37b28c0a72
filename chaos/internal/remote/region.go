package remote

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const (
	askFor  = time.Second     // how long a read of the revision may take
	pageFor = 5 * time.Second // and one of a page of the state
	valueOf = "value"         // of the metadata of an instance
)

var linearizable = &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}

// Region is a drive.Region whose nodes are reached through the native API.
type Region struct {
	Run   *drive.Run
	Name  string
	Nodes []string
	Conns []*grpc.ClientConn // in the order of Nodes
	// Avoid names a node that clients do not use. It may only change while they are stopped.
	Avoid string
}

// Node is one server of a Region.
type Node struct {
	region *Region
	name   string
	conn   *grpc.ClientConn
}

// Node returns the server with an index in Nodes.
func (s *Region) Node(n int) Node { return Node{s, s.Nodes[n], s.Conns[n]} }

// Serving includes servers that are down, because a client does not know which of them run.
func (s *Region) Serving() (all []drive.Server) {
	for n, name := range s.Nodes {
		if name != s.Avoid {
			all = append(all, s.Node(n))
		}
	}
	return all
}

// Name is that of the server in its region.
func (s Node) Name() string { return s.name }

// Write asks for a write once.
func (s Node) Write(ctx context.Context, w *drive.Write) (refused bool, revision uint64, err error) {
	options := &pb.WriteOptions{RequestId: w.RequestID, SeenRevision: w.Seen}
	if w.Call.Kind == history.CallService {
		revision, err = s.writeInstance(ctx, w.Call.Steps[0], options)
	} else {
		var answer *pb.TxnResponse
		answer, err = pb.NewConfigServiceClient(s.conn).Txn(ctx, Transaction(w.Call, options))
		refused, revision = !answer.GetSucceeded(), answer.GetHeader().GetRevision()
	}
	if err != nil {
		return false, 0, status.FromGRPCWrite(err)
	}
	return refused, revision, nil
}

func (s Node) writeInstance(ctx context.Context, step history.Step, options *pb.WriteOptions) (uint64, error) {
	service, id, _ := strings.Cut(drive.NameOf(step.Key), "/")
	client := pb.NewRegistryServiceClient(s.conn)
	if step.Do == history.DoDelete {
		answer, err := client.DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{Service: service, Id: id, Options: options})
		return answer.GetHeader().GetRevision(), err
	}
	answer, err := client.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Options: options, Instance: &pb.Instance{
		Service: service, Id: id, Address: "10.0.0.1", Port: 80, Metadata: map[string]string{valueOf: step.Value},
	}})
	return answer.GetHeader().GetRevision(), err
}

// Get reads one key.
func (s Node) Get(ctx context.Context, key string) (string, error) {
	answer, err := pb.NewConfigServiceClient(s.conn).GetConfig(ctx, &pb.GetConfigRequest{Name: drive.NameOf(key), Read: linearizable})
	if err != nil && !fault.Is(status.FromGRPC(err), fault.NotFound) {
		return "", err
	}
	return string(answer.GetConfig().GetValue()), nil
}

// List reads a group of keys at once.
func (s Node) List(ctx context.Context, prefix string) (map[string]string, error) {
	req := &pb.ListConfigsRequest{Prefix: drive.NameOf(prefix), Read: linearizable}
	answer, err := pb.NewConfigServiceClient(s.conn).ListConfigs(ctx, req)
	have := map[string]string{}
	for _, e := range answer.GetConfigs() {
		have[drive.ConfigKey+e.GetName()] = string(e.GetValue())
	}
	return have, err
}

// Newest is where the region is.
func (s Node) Newest(ctx context.Context) uint64 {
	now, err := s.region.Revision(ctx)
	if err != nil {
		return 0
	}
	return now
}

// Now is where the region is.
func (s *Region) Now(ctx context.Context) (record.Positions, error) {
	at, err := s.Revision(ctx)
	return record.Positions{Data: at}, err
}

// Revision reads the revision of the region, linearizably.
func (s *Region) Revision(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	answer, err := pb.NewConfigServiceClient(s.Conns[0]).ListConfigs(ctx, &pb.ListConfigsRequest{CountOnly: true, Read: linearizable})
	return answer.GetHeader().GetRevision(), err
}

// State reads all entries and all instances.
func (s *Region) State(ctx context.Context) (*history.State, error) {
	return s.Node(0).State(ctx, pb.Consistency_CONSISTENCY_LINEARIZABLE)
}

// State reads all entries and all instances that clients wrote.
func (s Node) State(ctx context.Context, consistency pb.Consistency) (*history.State, error) {
	out, read := &history.State{}, &pb.ReadOptions{Consistency: consistency}
	for req := (&pb.ListConfigsRequest{PageSize: 2000, Read: read}); ; {
		asking, cancel := context.WithTimeout(ctx, pageFor)
		page, err := pb.NewConfigServiceClient(s.conn).ListConfigs(asking, req)
		cancel()
		if err != nil {
			return nil, err
		}
		out.Revision = page.GetHeader().GetRevision()
		for _, e := range page.GetConfigs() {
			if key := drive.ConfigKey + e.GetName(); s.region.Run.Maker(key) != "" {
				out.Entries = append(out.Entries, history.Entry{Key: key, Value: string(e.GetValue()), Version: e.GetMeta().GetVersion()})
			}
		}
		req.PageToken = page.GetNextPageToken()
		if req.PageToken == "" {
			break
		}
	}
	ctx, cancel := context.WithTimeout(ctx, pageFor)
	defer cancel()
	for _, other := range s.region.Run.Plan.Regions {
		req := &pb.ListInstancesRequest{Service: drive.Service(other.Name), PageSize: 5000, Read: read}
		answer, err := pb.NewRegistryServiceClient(s.conn).ListInstances(ctx, req)
		if err != nil && !fault.Is(status.FromGRPC(err), fault.NotFound) { // a service without an instance is none
			return nil, err
		}
		for _, i := range answer.GetInstances() {
			key := drive.ServiceKey + i.GetService() + "/" + i.GetId()
			out.Entries = append(out.Entries, history.Entry{Key: key, Value: i.GetMetadata()[valueOf]})
		}
	}
	return out, nil
}
