package catalog

import (
	"context"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	unlimited = "unlimited"
	// maxLimit and maxByteLimit are the largest limits that the API accepts.
	maxLimit     = 1_000_000_000
	maxByteLimit = 1 << 50
)

var limitHelp = [record.LimitCount]string{
	record.LimitEntries:   "maximum `number` of config entries, service definitions, routes and policies in the region",
	record.LimitBytes:     "maximum `size` of the tenant's entries and instances in the region, such as 500kB or 64MiB",
	record.LimitInstances: "maximum `number` of instances in the region",
	record.LimitRequests:  "maximum `number` of API calls per second on each node",
	record.LimitWatches:   "maximum `number` of open watches on each node",
	record.LimitProxies:   "maximum `number` of connected proxies on each node",
}

func limitFlag(l record.Limit) string { return "max-" + l.String() }

func tenantQuotaCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "quota NAME", Short: "Show or change the limits of a tenant",
		Long: `Without flags, show the usage of a tenant next to each limit. With flags, change those limits;
the others keep their values. The value 0 or "unlimited" removes a limit.

Only a region-wide administrator can change a quota. The request and watch limits do not apply to
such an administrator. A limit can be lower than the usage: nothing is deleted or disconnected, but
the usage cannot grow.`,
		Example: `  supercluster tenant quota shop
  supercluster tenant quota shop --max-entries 1000 --max-bytes 64MiB --max-requests 500
  supercluster tenant quota shop --max-entries unlimited`,
		Args: cli.Args(1, 1),
	}
	for l := range record.LimitCount {
		cmd.Flags().String(limitFlag(l), "", limitHelp[l])
	}
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		req, err := quotaRequest(cmd, args[0])
		if err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			if req == nil {
				return showQuota(ctx, a, c, args[0])
			}
			if req.Options, err = c.WriteOptions(ctx, *message); err != nil {
				return err
			}
			return setQuota(ctx, a, c, req)
		})
	}
	return cmd
}

// quotaRequest returns the request that the flags describe, or nil if they change no limit.
func quotaRequest(cmd *cobra.Command, tenant string) (*pb.SetTenantQuotaRequest, error) {
	req, given := &pb.SetTenantQuotaRequest{Tenant: tenant}, false
	for l, field := range [record.LimitCount]**uint64{&req.MaxEntries, &req.MaxBytes, &req.MaxInstances, &req.MaxRequests, &req.MaxWatches, &req.MaxProxies} {
		flag := cmd.Flags().Lookup(limitFlag(record.Limit(l)))
		if !flag.Changed {
			continue
		}
		value, err := parseLimit(record.Limit(l), flag.Value.String())
		if err != nil {
			return nil, err
		}
		*field, given = &value, true
	}
	if !given {
		return nil, cli.RejectFlags(cmd, "applies only when a limit is changed", "message", cli.RequestIDFlag)
	}
	return req, nil
}

func showQuota(ctx context.Context, a *cli.App, c *cli.Client, tenant string) error {
	r, err := pb.NewQuotaServiceClient(c.Conn).GetTenantQuota(ctx, &pb.GetTenantQuotaRequest{Tenant: tenant})
	if err != nil {
		return err
	}
	return a.Print(r.GetQuota(), func(t *cli.Table) { quotaTable(t, r.GetQuota()) })
}

func setQuota(ctx context.Context, a *cli.App, c *cli.Client, req *pb.SetTenantQuotaRequest) error {
	r, err := pb.NewQuotaServiceClient(c.Writes).SetTenantQuota(ctx, req)
	if err != nil {
		return err
	}
	a.Say("quota of tenant %s updated", req.GetTenant())
	err = a.Print(r.GetQuota(), func(t *cli.Table) {
		quotaTable(t, r.GetQuota())
		if req.GetMaxRequests() > 0 || req.GetMaxWatches() > 0 {
			t.Note("The request and watch limits do not apply to region-wide administrators.")
		}
	})
	a.Warn("tenant", req.GetTenant(), r.GetWarnings())
	return err
}

func quotaTable(t *cli.Table, q *pb.TenantQuota) {
	t.Header = []string{"RESOURCE", "USED", "LIMIT", "SCOPE", "STATUS"}
	exceeded := false
	add := func(l record.Limit, u *pb.QuotaUsage, scope string) {
		limit, status := unlimited, "ok"
		if u.GetLimit() > 0 {
			limit = formatAmount(l, u.GetLimit())
		}
		if u.GetPerNode() {
			scope = "each node"
		}
		switch {
		case u.GetExceeded():
			status, exceeded = "over limit", true
		case u.GetLimit() > 0 && u.GetUsed() == u.GetLimit():
			status = "at limit"
		}
		t.Add(l.String(), formatAmount(l, u.GetUsed()), limit, scope, status)
	}
	for l, u := range registry.QuotaUsages(q) {
		add(record.Limit(l), u, "region")
	}
	if q.GetGroupEntries() != nil {
		add(record.LimitEntries, q.GetGroupEntries(), "group")
		add(record.LimitBytes, q.GetGroupBytes(), "group")
	}
	if exceeded {
		t.Note("Usage that is over its limit is kept, but cannot grow.")
	}
}

// sizeUnits holds the bytes of each unit, by its name in lower case and without the final b.
var sizeUnits = map[string]int64{
	"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12, "p": 1e15,
	"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40, "pi": 1 << 50,
}

var sizePattern = regexp.MustCompile(`^([0-9]{1,20}(?:\.[0-9]{1,20})?) ?([kmgtp]i?)?b?$`)

// parseLimit parses the value of a --max flag. It returns 0 for no limit.
func parseLimit(l record.Limit, text string) (uint64, error) {
	lower := strings.ToLower(strings.TrimSpace(text))
	if lower == unlimited {
		return 0, nil
	}
	if l != record.LimitBytes {
		if l == record.LimitRequests {
			lower = strings.TrimSuffix(lower, "/s")
		}
		n, err := strconv.ParseUint(lower, 10, 64)
		if err != nil || n > maxLimit {
			return 0, fault.Field("--"+limitFlag(l), "%q is not a whole number from 0 to %d", text, maxLimit).
				WithHint("0 or `unlimited` removes the limit")
		}
		return n, nil
	}
	if m := sizePattern.FindStringSubmatch(lower); m != nil {
		size, _ := new(big.Rat).SetString(m[1]) // the pattern matches only decimal numbers
		size.Mul(size, big.NewRat(sizeUnits[m[2]], 1))
		// A fraction of a byte is dropped, unless that would turn the limit into none.
		n := new(big.Int).Quo(size.Num(), size.Denom())
		if n.IsUint64() && n.Uint64() <= maxByteLimit && n.Sign() == size.Sign() {
			return n.Uint64(), nil
		}
	}
	return 0, fault.Field("--"+limitFlag(l), "%q is not a size from 1 byte to 1PiB", text).
		WithHint("use a number of bytes, or a unit as in 500kB or 64MiB; 0 or `unlimited` removes the limit")
}

// formatAmount formats a usage or a limit. Sizes below 10 KiB are exact.
func formatAmount(l record.Limit, n uint64) string {
	text := strconv.FormatUint(n, 10)
	switch {
	case l == record.LimitRequests:
		return text + "/s"
	case l != record.LimitBytes || n < 10<<10 && (n == 0 || n%(1<<10) != 0):
		return text
	}
	units := []string{"KiB", "MiB", "GiB", "TiB", "PiB"}
	size := float64(n) / (1 << 10)
	for ; size >= 1<<10 && len(units) > 1; units = units[1:] {
		size /= 1 << 10
	}
	return strings.TrimSuffix(strconv.FormatFloat(size, 'f', 1, 64), ".0") + units[0]
}
