package catalog

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

func instancePatch(cmd *cobra.Command) *cli.Patch {
	return cli.NewPatch(cmd, "checks, tags or metadata.KEY", map[string]string{
		"address": "address", "port": "port", "named-port": "ports", "zone": "zone", "weight": "weight", "backup": "backup",
		"backup-order": "backup_order", "sidecar-port": "sidecar_port", "proxyless": "proxyless", "tag": "tags", "meta": "metadata",
		"check": "checks", "deregister-after": "deregister_after",
	})
}

// patchedInstance returns the registered instance with the changes of the flags, or the given instance if there is none.
func patchedInstance(ctx context.Context, c *cli.Client, patch *cli.Patch, given *pb.Instance) (*pb.Instance, error) {
	status, err := c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{})
	if err != nil && !fault.Is(err, fault.Denied) {
		return nil, err
	}
	name := registry.ItemOf(record.KindInstance, given).Name
	_, id, _ := registry.SplitInstanceName(name)
	// A region that is recovering from its peers still lists its own instances.
	all, first, err := cli.ListAll(ctx, c.Registry.ListInstances, &pb.ListInstancesRequest{
		Tenant: given.GetTenant(), Namespace: given.GetNamespace(), Service: given.GetService(), Region: status.GetRegion(), PageSize: 5000,
		Id: id, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE},
	}, (*pb.ListInstancesResponse).GetInstances)
	if e, ok := fault.As(err); ok && e.Kind == fault.Denied && c.RunsPreviousRelease(ctx) {
		return nil, e.WithHint("the command reads the instance to keep its other fields; upgrade the servers, or replace it with `apply`")
	}
	if err != nil && !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	at := slices.IndexFunc(all, func(in *pb.Instance) bool {
		return in.GetRegion() == first.GetHeader().GetRegion() && registry.InstanceName(given.GetService(), in.GetId()) == name
	})
	if at < 0 {
		return given, patch.Apply(&pb.Instance{}, given) // this validates the flags
	}
	in := all[at]
	if err := patch.Apply(in, given); err != nil {
		return nil, err
	}
	// A registration ends a drain, and the server keeps the maintenance check by itself.
	in.Checks = slices.DeleteFunc(in.Checks, func(c *pb.Check) bool { return c.GetType() == pb.CheckType_CHECK_TYPE_MAINTENANCE })
	in.Draining, in.DrainUntil, in.Handover, in.Origin = false, nil, nil, nil
	in.Health, in.CheckStatus, in.Region, in.Meta, in.Source = 0, nil, "", nil, nil
	in.Tenant, in.Namespace, in.Service, in.Id = given.GetTenant(), given.GetNamespace(), given.GetService(), id
	return in, nil
}
