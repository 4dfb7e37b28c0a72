package catalog

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// maintenanceFlags holds the flags of `service maintenance`.
type maintenanceFlags struct {
	enable, disable, all bool
	reason               string
	message              *string
}

func maintenanceCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "maintenance SERVICE [ID...]", Short: "Start, end or show maintenance of instances",
		Long: `Start, end or show maintenance of instances.

An instance in maintenance is critical and receives no traffic, even if no other instance is healthy. Its checks keep
running, and registering it again does not end maintenance. Without --enable, --reason and --disable, the command lists
the instances that are in maintenance.`,
		Example: `  supercluster service maintenance web web-1 --enable --reason "kernel update"
  supercluster service maintenance web --all --disable
  supercluster service maintenance web`,
		Args: cli.Args(1, math.MaxInt),
	}
	var m maintenanceFlags
	f := cmd.Flags()
	f.BoolVar(&m.enable, "enable", false, "start maintenance, or change its reason")
	f.BoolVar(&m.disable, "disable", false, "end maintenance")
	f.StringVar(&m.reason, "reason", "", "why the instances are in maintenance; implies --enable")
	f.BoolVar(&m.all, "all", false, "change every instance that the service has in this region")
	m.message = cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		m.enable = m.enable || f.Changed("reason")
		if err := m.check(args[1:]); err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			if m.enable || m.disable {
				return setMaintenance(ctx, a, c, args[0], args[1:], &m)
			}
			return showMaintenance(ctx, a, c, args[0], args[1:])
		})
	}
	return cmd
}

func (m *maintenanceFlags) check(ids []string) error {
	switch changes := m.enable || m.disable; {
	case m.enable && m.disable:
		return fault.Field("--disable", "cannot be combined with --enable or --reason")
	case m.all && len(ids) > 0:
		return fault.Field("--all", "cannot be combined with instance IDs")
	case changes && !m.all && len(ids) == 0:
		return fault.New(fault.Invalid, "no instance is named").WithHint("specify instance IDs, or --all for every instance of the service")
	case !changes && *m.message != "":
		return fault.Field("--message", "requires --enable or --disable")
	}
	return nil
}

func setMaintenance(ctx context.Context, a *cli.App, c *cli.Client, service string, ids []string, m *maintenanceFlags) (err error) {
	if m.all {
		if ids, err = localInstances(ctx, c, service); err != nil {
			return err
		}
	}
	var changed []*pb.Instance
	for _, id := range ids {
		req := &pb.SetMaintenanceRequest{Tenant: c.Tenant, Namespace: c.Namespace, Service: service, Id: id, Enable: m.enable, Reason: m.reason}
		if req.Options, err = c.PartOptions(ctx, *m.message, req); err != nil {
			return err
		}
		answer, err := c.Registry.SetMaintenance(ctx, req)
		switch {
		case m.all && fault.Is(err, fault.NotFound): // it was deregistered meanwhile
		case err != nil:
			if len(changed) > 0 {
				a.Remark("changed %d of %d instances before the error; the command is safe to repeat", len(changed), len(ids))
			}
			return err
		case answer.GetInstance() != nil:
			changed = append(changed, answer.GetInstance())
		}
	}
	return cli.PrintList(a, changed, func(t *cli.Table) {
		for _, in := range changed {
			if m.enable {
				t.Note("%s/%s is in maintenance", service, in.GetId())
			} else {
				t.Note("%s/%s is not in maintenance, and is %s", service, in.GetId(), instanceHealth(in))
			}
		}
	})
}

// localInstances returns the IDs of a service's instances in the region of the server.
func localInstances(ctx context.Context, c *cli.Client, service string) (ids []string, err error) {
	r, err := getService(ctx, c, service)
	if err != nil {
		return nil, err
	}
	for _, in := range r.GetInstances() {
		if in.GetRegion() == r.GetHeader().GetRegion() {
			ids = append(ids, in.GetId())
		}
	}
	if len(ids) == 0 {
		return nil, fault.New(fault.NotFound, "service %q has no instance in region %q", service, r.GetHeader().GetRegion())
	}
	return ids, nil
}

func showMaintenance(ctx context.Context, a *cli.App, c *cli.Client, service string, ids []string) error {
	r, err := getService(ctx, c, service)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if !slices.ContainsFunc(r.GetInstances(), func(in *pb.Instance) bool { return in.GetId() == id }) {
			return fault.New(fault.NotFound, "service %q has no instance %q", service, id)
		}
	}
	found := slices.DeleteFunc(r.GetInstances(), func(in *pb.Instance) bool {
		_, on := maintenanceOf(in)
		return !on || len(ids) > 0 && !slices.Contains(ids, in.GetId())
	})
	return cli.PrintList(a, found, func(t *cli.Table) {
		t.Header = []string{"INSTANCE", "ADDRESS", "REGION", "REASON"}
		for _, in := range found {
			reason, _ := maintenanceOf(in)
			t.Add(in.GetId(), hostPort(in.GetAddress(), in.GetPort()), in.GetRegion(), cli.OrDash(strings.Join(strings.Fields(reason), " ")))
		}
	})
}

// maintenanceOf reports whether an instance is in maintenance, and why.
func maintenanceOf(in *pb.Instance) (reason string, on bool) {
	at := slices.IndexFunc(in.GetChecks(), func(c *pb.Check) bool { return c.GetType() == pb.CheckType_CHECK_TYPE_MAINTENANCE })
	if at < 0 {
		return "", false
	}
	for _, s := range in.GetCheckStatus() {
		if s.GetCheckId() == in.GetChecks()[at].GetId() {
			reason = s.GetOutput()
		}
	}
	return reason, true
}
