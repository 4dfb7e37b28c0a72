package fleet

import (
	"context"
	"fmt"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// GroupSites returns sites with the given numbers of nodes, which serve the etcd API and may host a group.
func GroupSites(names []string, nodes ...int) (sites []Site) {
	for i, name := range names {
		sites = append(sites, Site{Name: name, Nodes: nodes[i], Etcd: true, Adjust: func(p *procs.Place) {
			p.Settings = map[string]any{"federation": map[string]any{"host-group": true}}
		}})
	}
	return sites
}

// JoinMembers shares the tenant `default` of the first region with the others, as `federation invite` and `join` do.
func (f *Fleet) JoinMembers(ctx context.Context) error {
	for _, r := range f.Regions[1:] {
		err := wait.Poll(ctx, time.Minute, 100*time.Millisecond, func() error { // a region may still be starting
			invited, err := f.Regions[0].API().InviteMember(ctx, &pb.InviteMemberRequest{Tenants: []string{"default"}})
			if err == nil {
				_, err = r.API().JoinFederation(ctx, &pb.JoinFederationRequest{Invitation: invited.GetInvitation()})
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("region %s joins: %w", r.Name, err)
		}
	}
	return nil
}

// Survive moves the namespace `default` to a group of all regions, with the last one as the witness and this one as the leader.
func (f *Fleet) Survive(ctx context.Context, leader *Region) error {
	req := &pb.SetSurvivalRequest{Survive: pb.Survive_SURVIVE_REGION, Home: leader.Name, Witness: f.Regions[len(f.Regions)-1].Name}
	return wait.Poll(ctx, 5*time.Minute, 100*time.Millisecond, func() error {
		resp, err := pb.NewMoveServiceClient(leader.Conns[0]).SetSurvival(ctx, req)
		if err != nil || resp.GetProgress().GetDone() {
			return err
		}
		req.Id = resp.GetId()
		return fmt.Errorf("waiting: %s", resp.GetProgress().GetWaiting())
	})
}

// AwaitGroup waits until the group has a number of voters and could lose any region. It returns the leader's region and node.
func (r *Region) AwaitGroup(ctx context.Context, voters int) (region, node string, err error) {
	err = wait.Poll(ctx, 5*time.Minute, 200*time.Millisecond, func() error {
		status, err := r.API().GetFederation(ctx, &pb.GetFederationRequest{})
		n := 0
		for _, member := range status.GetGroup().GetMembers() {
			for _, replica := range member.GetReplicas() {
				if replica.GetLeader() {
					region, node = member.GetRegion(), replica.GetNode()
				}
				if replica.GetRole() == "voter" {
					n++
				}
			}
		}
		if err == nil && (n != voters || !status.GetGroup().GetSurvivesLoss()) {
			err = fmt.Errorf("region %s sees the group as %v", r.Name, status.GetGroup())
		}
		return err
	})
	return region, node, err
}
