package importing

import (
	"cmp"
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// growth is the least that an import adds to the usage of its tenant.
type growth struct{ entries, instances, bytes int }

// checkQuota fails a dry run whose writes do not fit into the quota of the tenant together.
func checkQuota(ctx context.Context, a *cli.App, c *cli.Client, g growth) error {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	tenant := cmp.Or(c.Tenant, "default")
	req := &pb.GetTenantQuotaRequest{Tenant: tenant, Namespace: cmp.Or(c.Namespace, "default")}
	res, err := pb.NewQuotaServiceClient(c.Conn).GetTenantQuota(ctx, req)
	check := func(what string, usage *pb.QuotaUsage, added int) error {
		if added <= 0 || usage.GetLimit() == 0 || usage.GetUsed()+uint64(added) <= usage.GetLimit() {
			return nil
		}
		return fault.New(fault.Exhausted, "the import adds at least %d %s, but tenant %q uses %d of its quota of %d", added, what, tenant, usage.GetUsed(), usage.GetLimit()).
			WithHint("raise the limit with `supercluster tenant quota`")
	}
	q := res.GetQuota()
	return cmp.Or(err, check("entries", q.GetEntries(), g.entries), check("instances", q.GetInstances(), g.instances), check("bytes", q.GetBytes(), g.bytes))
}
