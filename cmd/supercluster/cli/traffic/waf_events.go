package traffic

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// WAFEventsCommand returns the `waf events` command.
func WAFEventsCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "events", Short: "Show recent requests that matched firewall rules",
		Example: "  supercluster waf events\n  supercluster waf events --refused --policy shop\n  supercluster waf events --rule 942100 -o json", Args: cli.Args(0, 0),
	}
	req := &pb.ListFirewallEventsRequest{}
	f := cmd.Flags()
	f.StringVar(&req.Policy, "policy", "", "show only events of this policy")
	f.Uint32Var(&req.Rule, "rule", 0, "show only requests that matched this rule")
	f.BoolVar(&req.Refused, "refused", false, "show only blocked requests")
	f.Uint32Var(&req.Limit, "limit", 0, "maximum number of events, up to 1000 (default 100)")
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		req.Tenant, req.Namespace = c.Tenant, c.Namespace
		r, err := c.Firewall.ListFirewallEvents(ctx, req)
		if err != nil {
			return err
		}
		return cli.PrintList(a, r.GetEvents(), func(t *cli.Table) {
			t.Header = []string{"TIME", "POLICY", "ANSWER", "CLIENT", "REQUEST", "RULES"}
			for _, e := range r.GetEvents() {
				t.Add(findingCells(e)...)
			}
			if len(r.GetEvents()) == 0 {
				t.Note("no request has matched a rule since the servers started")
			}
		})
	})
}

func findingCells(e *pb.FirewallEvent) []string {
	answer := "passed"
	if e.GetRefused() {
		answer = fmt.Sprint(e.GetStatus())
	}
	var matched []string
	for _, m := range e.GetMatches() {
		matched = append(matched, fmt.Sprintf("%d %s", m.GetRule(), m.GetWhere()))
	}
	return []string{
		e.GetTime().AsTime().Local().Format(time.DateTime), e.GetPolicy(), answer, e.GetClient(),
		e.GetMethod() + " " + e.GetHost() + e.GetPath(), strings.Join(matched, ", "),
	}
}
