// Package discovery has the commands for discovery providers. They are not safe for concurrent use.
package discovery

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
)

// listedProblems is the number of problems that the status of all providers shows for each.
const listedProblems = 5

// Command returns the `discovery` command.
func Command(a *cli.App) *cobra.Command {
	return cli.Group("discovery", "Follow the services of Kubernetes, Consul, etcd or DNS",
		"  supercluster apply -f discovery.yaml\n  supercluster discovery status\n  supercluster discovery confirm old\n  supercluster discovery delete old",
		append([]*cobra.Command{statusCommand(a), confirmCommand(a), resource.ListCommandFor(a, "discovery", "discovery resources")},
			resource.CommandsFor(a, "discovery", "old")...)...)
}

func statusCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "status [NAME]", Short: "Show the state, lag, errors and problems of providers",
		Long: "Show the state, lag, errors and problems of providers. The state is starting, following, failing, paused, or holding\n" +
			"while the guard holds back removals. LAG is how far the registry may be behind the source. A problem is an object of\n" +
			"the source that is not imported, a service that is held or cannot be registered, or a setting that selects nothing.\n" +
			"With NAME, up to 100 are listed.",
		Example: "  supercluster discovery status\n  supercluster discovery status old -o json", Args: cli.Args(0, 1),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		req := &pb.ListDiscoveryStatusRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: strings.Join(args, "")}
		r, err := pb.NewDiscoveryProviderServiceClient(c.Conn).ListDiscoveryStatus(ctx, req)
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { statusTable(t, r, req.GetName() != "") })
	})
}

func statusTable(t *cli.Table, r *pb.ListDiscoveryStatusResponse, allProblems bool) {
	t.Header = []string{"NAME", "PROVIDER", "STATE", "SERVICES", "INSTANCES", "HELD", "PROBLEMS", "ERRORS", "LAG", "LAST CONTACT"}
	if len(r.GetProviders()) == 0 {
		t.Note("this namespace has no providers; apply a document with `kind: discovery` to create one")
	}
	for _, s := range r.GetProviders() {
		name := s.GetName()
		t.Add(name, s.GetProvider(), s.GetState(), fmt.Sprint(s.GetServices()), fmt.Sprint(s.GetInstances()), fmt.Sprint(s.GetHeld()),
			fmt.Sprint(s.GetProblemCount()), fmt.Sprint(s.GetErrors()), cli.RoundDuration(s.GetLag().AsDuration()), cli.TimeText(s.GetLastContact()))
		if s.GetError() != "" {
			t.Note("%s: %s", name, s.GetError())
		}
		if s.GetHeld() > 0 {
			t.Note("%s: the guard keeps %s that the source no longer has; to remove them, run `supercluster discovery confirm %s`", name, instances(s.GetHeld()), name)
		}
		if s.GetRegistered() > 0 {
			t.Note("%s: has registered %s in the source", name, instances(s.GetRegistered()))
		}
		problems := s.GetProblems()
		if !allProblems {
			problems = problems[:min(len(problems), listedProblems)]
		}
		for _, p := range problems {
			t.Note("%s: %s: %s", name, p.GetObject(), p.GetReason())
		}
		if more := int(s.GetProblemCount()) - len(problems); more > 0 {
			t.Note("%s: and %d more", name, more)
		}
	}
}

func instances(n uint32) string {
	if n == 1 {
		return "1 instance"
	}
	return fmt.Sprint(n, " instances")
}

func confirmCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "confirm NAME", Short: "Remove the instances that the guard of a provider is holding back",
		Long: "Remove the instances that the guard of a provider is holding back. The guard keeps them when the source loses many\n" +
			"instances at once, or all of them. Check first that the source is right. The command fails while the source is unreachable.",
		Example: "  supercluster discovery confirm old", Args: cli.Args(1, 1),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		req := &pb.ConfirmDiscoveryRemovalsRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0]}
		r, err := pb.NewDiscoveryProviderServiceClient(c.Conn).ConfirmDiscoveryRemovals(ctx, req)
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Add(fmt.Sprintf("discovery %s: removed %s", args[0], instances(r.GetRemoved()))) })
	})
}
