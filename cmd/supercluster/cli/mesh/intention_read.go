package mesh

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

const intentionKind = "intention"

func listCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [DESTINATION]", Short: "List the intentions of a namespace or of one destination",
		Example: "  supercluster intention list\n  supercluster intention list db --watch\n  supercluster intention list --all-namespaces",
		Args:    cli.Args(0, 1),
	}
	everywhere, watch := cli.AllNamespacesFlag(cmd), cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cli.CheckAllNamespaces(cmd, *everywhere); err != nil {
			return err
		}
		view := func(ctx context.Context, c *cli.Client) (first *pb.ReadHeader, err error) {
			var all []*pb.Resource
			err = eachNamespace(ctx, c, *everywhere, []string{intentionKind}, func(c *cli.Client) error {
				some, header, err := listIntentions(ctx, c, c.Read, cmp.Or(args...))
				all, first = append(all, some...), cmp.Or(first, header)
				return err
			})
			if err != nil {
				return nil, err
			}
			return first, cli.PrintList(a, all, func(t *cli.Table) { intentionTable(t, all, *everywhere) })
		}
		if *everywhere {
			return a.ShowAllNamespaces(cmd, *watch, view)
		}
		return a.Show(cmd, *watch, pb.Kind_KIND_INTENTION, "", view)
	}
	return cmd
}

func intentionTable(t *cli.Table, all []*pb.Resource, withNamespace bool) {
	from := 1
	if withNamespace {
		from = 0
	}
	t.Header = []string{"NAMESPACE", "NAME", "SOURCE", "DESTINATION", "ACTION", "HTTP", "REVISION"}[from:]
	for _, r := range all {
		m := r.GetIntention()
		t.Add([]string{
			m.GetNamespace(), m.GetName(), m.GetSource(), m.GetDestination(), actionText(m.GetAction()),
			cli.OrDash(rulesText(m.GetHttp())), fmt.Sprint(m.GetOrigin().GetRevision()),
		}[from:]...)
	}
}

// listIntentions returns the intentions of a destination, or all if that is empty, by destination and name.
func listIntentions(ctx context.Context, c *cli.Client, read *pb.ReadOptions, destination string) (all []*pb.Resource, header *pb.ReadHeader, err error) {
	all, err = cli.Pages(func(token string) ([]*pb.Resource, string, error) {
		r, err := c.Resources.ListResources(ctx, &pb.ListResourcesRequest{
			Kind: intentionKind, Tenant: c.Tenant, Namespace: c.Namespace, Read: read, PageSize: cli.PageSize, PageToken: token,
		})
		header = r.GetHeader()
		return r.GetResources(), r.GetNextPageToken(), err
	})
	all = slices.DeleteFunc(all, func(r *pb.Resource) bool {
		return destination != "" && r.GetIntention().GetDestination() != destination
	})
	slices.SortStableFunc(all, func(a, b *pb.Resource) int {
		return strings.Compare(a.GetIntention().GetDestination(), b.GetIntention().GetDestination())
	})
	return all, header, err
}

func actionText(a pb.IntentionAction) string {
	return strings.ToLower(strings.TrimPrefix(a.String(), "INTENTION_ACTION_"))
}

// rulesText summarizes HTTP rules, such as "GET /orders* +2 more".
func rulesText(rules []*pb.HTTPRule) string {
	if len(rules) == 0 {
		return ""
	}
	r := rules[0]
	words := []string{strings.Join(r.GetMethods(), ","), cmp.Or(r.GetPath(), r.GetRegex())}
	if r.GetPrefix() != "" {
		words[1] = r.GetPrefix() + "*"
	}
	if n := len(r.GetHeaders()) + len(r.GetHeaderPatterns()); n > 0 {
		words = append(words, "with "+cli.CountText(n, "header"))
	}
	if len(rules) > 1 {
		words = append(words, fmt.Sprintf("+%d more", len(rules)-1))
	}
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

func getCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "get {NAME | SOURCE DESTINATION}", Short: "Print an intention as an `apply` document",
		Example: "  supercluster intention get web-db\n  supercluster intention get web db", Args: cli.Args(1, 2),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		name, err := intentionName(ctx, c, c.Read, args)
		if err != nil {
			return err
		}
		r, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{Kind: intentionKind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Read: c.Read})
		if err != nil {
			return err
		}
		if a.Flags.Output != cli.OutputTable {
			return a.Print(r.GetResource(), nil)
		}
		text, err := document.Describe(intentionKind, r.GetResource().GetIntention())
		if err != nil {
			return err
		}
		return a.PrintText(text)
	})
}

// intentionName returns the name in the arguments, or that of the only intention between a source and a
// destination.
func intentionName(ctx context.Context, c *cli.Client, read *pb.ReadOptions, args []string) (string, error) {
	if len(args) == 1 {
		return args[0], nil
	}
	all, _, err := listIntentions(ctx, c, read, args[1])
	if err != nil {
		return "", err
	}
	var names []string
	for _, r := range all {
		if m := r.GetIntention(); m.GetSource() == args[0] && m.GetDestination() == args[1] {
			names = append(names, m.GetName())
		}
	}
	switch len(names) {
	case 0:
		return "", fault.New(fault.NotFound, "there is no intention from %q to %q", args[0], args[1]).WithHint("list them: supercluster intention list")
	case 1:
		return names[0], nil
	default:
		return "", fault.New(fault.Invalid, "there are several intentions from %q to %q: %s", args[0], args[1], strings.Join(names, ", ")).WithHint("specify one by its name")
	}
}
