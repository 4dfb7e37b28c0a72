// Package webhooks has the commands that show the status of webhooks and test them. Webhooks are
// written with the commands for documents. The commands are not safe for concurrent use.
package webhooks

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// Command returns the `webhook` command.
func Command(a *cli.App) *cobra.Command {
	return cli.Group("webhook", "Show the status of webhooks and send test events",
		"  supercluster apply -f webhook.yaml\n  supercluster webhook test deploys\n  supercluster webhook status deploys\n  supercluster delete webhook deploys",
		listCommand(a), statusCommand(a), testCommand(a))
}

func listCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the webhooks of a namespace and what they select",
		Example: "  supercluster webhook list\n  supercluster webhook list -n prod -o json", Args: cli.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withStatus(a, cmd, "", func(r *pb.ListWebhookStatusResponse) error {
				return cli.PrintList(a, r.GetWebhooks(), func(t *cli.Table) {
					t.Header = []string{"NAME", "STATE", "KINDS", "PREFIX", "URL"}
					for _, s := range r.GetWebhooks() {
						t.Add(s.GetName(), s.GetState(), strings.Join(s.GetKinds(), ","), cli.OrDash(s.GetPrefix()), s.GetUrl())
					}
				})
			})
		},
	}
}

func statusCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "status [NAME]", Short: "Show how far each webhook has come, its errors and its gaps",
		Long: "Show how far each webhook has come, its errors and its gaps. The state is ok, failing, paused, starting, or disabled\n" +
			"after the receiver has responded with 410. LAG is the number of revisions that the webhook has not processed yet.",
		Example: "  supercluster webhook status\n  supercluster webhook status deploys -o json", Args: cli.Args(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withStatus(a, cmd, strings.Join(args, ""), func(r *pb.ListWebhookStatusResponse) error {
				return a.Print(r, func(t *cli.Table) { statusTable(t, r) })
			})
		},
	}
}

func withStatus(a *cli.App, cmd *cobra.Command, name string, show func(*pb.ListWebhookStatusResponse) error) error {
	return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		req := &pb.ListWebhookStatusRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: name}
		r, err := pb.NewWebhookServiceClient(c.Conn).ListWebhookStatus(ctx, req)
		if err != nil {
			return err
		}
		return show(r)
	})
}

func statusTable(t *cli.Table, r *pb.ListWebhookStatusResponse) {
	t.Header = []string{"NAME", "STATE", "DELIVERED", "LAST SUCCESS", "REVISION", "LAG", "FAILURES", "GAPS"}
	if len(r.GetWebhooks()) == 0 {
		t.Note("this namespace has no webhooks; apply a document with `kind: webhook` to create one")
	}
	for _, s := range r.GetWebhooks() {
		t.Add(s.GetName(), s.GetState(), fmt.Sprint(s.GetDelivered()), cli.TimeText(s.GetLastSuccess()),
			fmt.Sprint(s.GetRevision()), fmt.Sprint(s.GetLag()), fmt.Sprint(s.GetFailures()), fmt.Sprint(s.GetGaps()))
		if s.GetLastError() != "" {
			t.Note("%s: %s", s.GetName(), errorText(s))
		}
		if s.GetLastGap() != nil {
			t.Note("%s: %s", s.GetName(), gapText(s.GetLastGap()))
		}
	}
}

func errorText(s *pb.WebhookStatus) string {
	if s.GetFailingSince() == nil {
		return fmt.Sprintf("last error at %s: %s", cli.TimeText(s.GetLastErrorTime()), s.GetLastError())
	}
	text := fmt.Sprintf("%s since %s: %s", s.GetState(), cli.TimeText(s.GetFailingSince()), s.GetLastError())
	if wait := time.Until(s.GetNextAttempt().AsTime()); wait > 0 {
		text += " (next attempt in " + cli.RoundDuration(wait) + ")"
	}
	return text
}

func gapText(gap *pb.WebhookGap) string {
	text := fmt.Sprintf("revisions %d to %d were compacted before they were delivered", gap.GetFirstRevision(), gap.GetLastRevision())
	if gap.GetLastRevision() == 0 {
		text = fmt.Sprintf("the region was restored, which may have undone the changes from revision %d on", gap.GetFirstRevision())
	}
	if gap.GetReported() == nil {
		return text + "; the receiver has not been told yet"
	}
	return text + "; the receiver was told at " + cli.TimeText(gap.GetReported())
}

func testCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "test NAME", Short: "Send a signed test event, and fail unless the receiver accepts it",
		Long: "Have the leader send one signed event of type supercluster.test, without retries. This also works while the webhook\n" +
			"is paused or disabled, and does not change its status. Without --timeout, the webhook's own timeout applies.",
		Example: "  supercluster webhook test deploys", Args: cli.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cli.FlagIsSet(cmd, "timeout") {
				a.Flags.Timeout += registry.MaxWebhookTimeout
			}
			return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
				req := &pb.TestWebhookRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0]}
				r, err := pb.NewWebhookServiceClient(c.Conn).TestWebhook(ctx, req)
				if err != nil {
					return err
				}
				return printTest(a, args[0], r)
			})
		},
	}
}

func printTest(a *cli.App, name string, r *pb.TestWebhookResponse) error {
	err := a.Print(r, func(t *cli.Table) {
		if r.GetDelivered() {
			t.Add(fmt.Sprintf("webhook %s: the receiver responded with %d after %s", name, r.GetStatusCode(), cli.RoundDuration(r.GetDuration().AsDuration())))
		}
	})
	if err != nil || r.GetDelivered() {
		return err
	}
	return fault.New(fault.Unavailable, "node %s could not deliver the test event of webhook %q: %s", r.GetNode(), name, r.GetError())
}
