package actions

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/operator"
)

func linearizable() *pb.ReadOptions {
	return &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}
}

func (d *driver) Observe(region string, services []string) (s operator.State, err error) {
	conn := d.region(region).Conns[0]
	err = d.retry(func(ctx context.Context) error {
		s = operator.State{Homes: map[string]string{}, Records: map[string]string{}}
		if err := d.readFederation(ctx, conn, &s); err != nil {
			return err
		}
		if err := readRecords(ctx, conn, services, &s); err != nil || len(s.Homes) == 0 {
			return err
		}
		return readSuperseded(ctx, conn, &s)
	})
	return s, err
}

func (d *driver) readFederation(ctx context.Context, conn *grpc.ClientConn, s *operator.State) error {
	api := pb.NewFederationServiceClient(conn)
	placements, err := api.ListPlacements(ctx, &pb.ListPlacementsRequest{})
	if err != nil {
		return err
	}
	for _, p := range placements.GetPlacements() {
		if slices.ContainsFunc(operator.Placements(), func(used operator.Placement) bool { return used.Prefix == p.GetPrefix() }) {
			s.Homes[p.GetPrefix()] = d.names[p.GetHome()]
		}
	}
	federation, err := api.GetFederation(ctx, &pb.GetFederationRequest{})
	s.SetStatus(federation, func(id string) string { return d.names[id] })
	return err
}

func readRecords(ctx context.Context, conn *grpc.ClientConn, services []string, s *operator.State) error {
	entries, err := pb.NewConfigServiceClient(conn).ListConfigs(ctx, &pb.ListConfigsRequest{Read: linearizable()})
	if err != nil {
		return err
	}
	for _, c := range entries.GetConfigs() {
		s.Records[c.GetName()] = string(c.GetValue())
	}
	for _, name := range services {
		call, err := pb.NewIntentionServiceClient(conn).CheckIntention(ctx, &pb.CheckIntentionRequest{Source: "web", Destination: name, Read: linearizable()})
		if err != nil {
			return err
		}
		if !call.GetAllowed() {
			s.Records[name] = operator.Denied
		}
	}
	registered, err := pb.NewRegistryServiceClient(conn).ListServices(ctx, &pb.ListServicesRequest{Read: linearizable()})
	if err != nil {
		return err
	}
	for _, service := range registered.GetServices() {
		s.Registered = append(s.Registered, service.GetName())
	}
	secrets, err := pb.NewResourceServiceClient(conn).ListResources(ctx, &pb.ListResourcesRequest{Kind: "secret", Read: linearizable()})
	s.HasSecret = len(secrets.GetResources()) > 0
	return err
}

func readSuperseded(ctx context.Context, conn *grpc.ClientConn, s *operator.State) error {
	list, err := pb.NewAdoptionServiceClient(conn).ListSuperseded(ctx, &pb.ListSupersededRequest{Deletions: true})
	for _, one := range list.GetRecords() {
		if one.GetDeleted() {
			s.Superseded = append(s.Superseded, operator.Record{Name: one.GetCurrent().GetConfig().GetName()})
		} else if c := one.GetKept().GetConfig(); c != nil {
			s.Superseded = append(s.Superseded, operator.Record{Name: c.GetName(), Value: string(c.GetValue())})
		} else if deny := one.GetKept().GetIntention(); deny != nil {
			s.Superseded = append(s.Superseded, operator.Record{Name: deny.GetDestination(), Value: operator.Denied})
		}
	}
	return err
}

// Read lists instead of getting the entry, so that a missing entry is not confused with an error.
func (d *driver) Read(region, name, token string, wait time.Duration) operator.Reading {
	ctx, cancel := context.WithTimeout(d.ctx, wait+100*time.Millisecond)
	defer cancel()
	api := pb.NewConfigServiceClient(d.region(region).Conns[0])
	list, err := api.ListConfigs(ctx, &pb.ListConfigsRequest{Prefix: name, Read: &pb.ReadOptions{Session: token}})
	if err != nil {
		return operator.Reading{Err: err, TimedOut: fault.Is(status.FromGRPC(err), fault.Deadline)}
	}
	for _, c := range list.GetConfigs() {
		if c.GetName() == name {
			return operator.Reading{Value: string(c.GetValue())}
		}
	}
	return operator.Reading{}
}
