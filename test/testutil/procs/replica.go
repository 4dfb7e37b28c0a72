package procs

import (
	"context"
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
)

// AddReplica starts a further node with the role replica, and waits until it has caught up.
func (r *Region) AddReplica(ctx context.Context) error {
	ports, err := FreePorts(portsPerNode)
	if err != nil {
		return err
	}
	conns, err := r.Connect(0, 1)
	if err != nil {
		return err
	}
	defer conns[0].Close()
	i, binary := len(r.Nodes), r.args[0][0]
	name := fmt.Sprintf("n%d", i+1)
	invitation, err := pb.NewMemberServiceClient(conns[0]).AddMember(ctx, &pb.AddMemberRequest{Name: name, Standby: true})
	if err != nil {
		return err
	}
	r.Nodes, r.GRPC, r.Folders = append(r.Nodes, name), append(r.GRPC, loopback(ports[1])), append(r.Folders, "")
	config, err := r.configure(i, ports, map[string]string{name: loopback(ports[0])})
	if err != nil {
		return err
	}
	p, err := r.group.Start(r.place.Name+"-"+name, binary, "join", invitation.GetToken(), "--config", config, "--role", "replica")
	if err != nil {
		return err
	}
	r.Servers, r.Configs = append(r.Servers, p), append(r.Configs, config)
	r.args = append(r.args, []string{binary, "server", "--config", config, "--role", "replica"})
	return WaitUntil(ctx, "the replica "+name, func(ctx context.Context) bool {
		list, err := pb.NewClusterServiceClient(conns[0]).ListMembers(ctx, &pb.ListMembersRequest{})
		return err == nil && slices.ContainsFunc(list.GetMembers(), func(m *pb.Member) bool {
			return m.GetNode().GetGrpcAddress() == r.GRPC[i] && m.GetRole() == "replica"
		})
	}, r.Servers...)
}

// AwaitLeader waits until all nodes agree on a leader, updates Leader, and returns its process.
func (r *Region) AwaitLeader(ctx context.Context) (*Process, error) {
	if err := WaitUntil(ctx, "a leader", r.findLeader, r.Servers...); err != nil {
		return nil, err
	}
	return r.Servers[slices.Index(r.GRPC, r.Leader)], nil
}
