package resource

import (
	"context"
	"fmt"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

func resourceHistory(ctx context.Context, c *cli.Client, kind, name string, limit uint32) (all []*pb.ResourceVersion, h *pb.ReadHeader, err error) {
	all, err = historyPages(limit, func(limit uint32, token string) ([]*pb.ResourceVersion, string, error) {
		r, err := c.Resources.ListResourceHistory(ctx, &pb.ListResourceHistoryRequest{
			Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Limit: limit, Read: c.Read, PageSize: historyPage, PageToken: token,
		})
		h = r.GetHeader()
		return r.GetVersions(), r.GetNextPageToken(), err
	})
	return all, h, err
}

func resourceHistoryCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "history KIND NAME", Short: "List the retained versions of a resource with author, time and message",
		Long: "List the retained versions of a resource, newest first, with author, time and message. The last 32 versions are retained." +
			"\nA version of a policy that has not been promoted is listed as pending, rolled-back, stopped or discarded." + kindHelp(),
		Example: "  supercluster history route shop\n  supercluster history service web -o yaml", Args: cli.Args(2, 2),
	}
	limit := cmd.Flags().Uint32("limit", 0, "maximum number of versions; 0 is unlimited")
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		all, _, err := resourceHistory(ctx, c, args[0], args[1], *limit)
		if err != nil {
			return err
		}
		return cli.PrintList(a, all, func(t *cli.Table) {
			t.Header = []string{"REVISION", "VERSION", "CHANGE", "TIME", "AUTHOR", "MESSAGE"}
			for _, v := range all {
				row, change := resourceRow(v.GetResource()), "put"
				if v.GetDeleted() {
					change = "delete"
				}
				if v.Candidate != nil {
					row[2], change = "-", candidateText(v)
				}
				t.Add(row[1], row[2], change, row[3], row[4], row[5])
			}
		})
	})
}

// candidateText returns the state of a version that has not been promoted, such as "rolled-back".
func candidateText(v *pb.ResourceVersion) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(v.GetCandidate().String(), "CANDIDATE_STATE_")), "_", "-")
}

func resourceDiffCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "diff KIND NAME [FROM [TO]]", Short: "Show the changes between two revisions of a resource (by default, the last write)",
		Long:    "Show the changes between two revisions of a resource. Without revisions, show the changes made by the last write." + kindHelp(),
		Example: "  supercluster diff route shop\n  supercluster diff route shop 12 15", Args: cli.Args(2, 4),
		RunE: func(cmd *cobra.Command, args []string) error {
			var revisions [2]uint64
			for i, text := range args[2:] {
				var err error
				if revisions[i], err = parseRevision(text); err != nil {
					return err
				}
			}
			return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
				limit := diffLimit(revisions)
				if registry.IsTrafficKind(record.KindNamed(cli.KindName(args[0]))) {
					limit = 0 // any number of candidates can precede the version that the newest replaces
				}
				versions, h, err := resourceHistory(ctx, c, args[0], args[1], limit)
				if err == nil && len(versions) > 0 {
					if newest := registry.ResourceRecord(versions[0].GetResource()); newest != nil {
						err = checkPast(h, newest.GetSource().GetRegion(), revisions)
					}
				}
				if err != nil {
					return err
				}
				return diffResource(a, cli.KindName(args[0])+" "+args[1], versions, revisions[0], revisions[1])
			})
		},
	}
}

// diffResource prints what changed from one version to another; 0 stands for the one before the newest, and the newest.
// A version that has not been promoted is selected only as the newest or by its exact revision.
func diffResource(a *cli.App, name string, versions []*pb.ResourceVersion, from, to uint64) error {
	at := func(revision uint64) (int, error) {
		for i, v := range versions {
			if _, _, _, is := Unwrap(v.GetResource()); revision == 0 || is == revision || is < revision && v.Candidate == nil {
				return i, nil
			}
		}
		return 0, fault.New(fault.NotFound, "%s has no retained version at revision %d", name, revision).
			WithHint("run `supercluster history %s` to list the versions", name)
	}
	after, err := at(to)
	if err != nil {
		return err
	}
	before := after + 1
	for before < len(versions) && versions[before].Candidate != nil {
		before++
	}
	if from != 0 {
		if before, err = at(from); err != nil {
			return err
		}
	}
	oldName, oldText, err := versionText(a, name, versions, before)
	if err != nil {
		return err
	}
	newName, newText, err := versionText(a, name, versions, after)
	if err != nil {
		return err
	}
	text := diff.Diff(oldName, oldText, newName, newText)
	if versions[after].GetResource().GetSecret() != nil {
		return printSecretDiff(a, oldName, newName, text)
	}
	return printDiff(a, oldName, newName, text)
}

// versionText gives a version with the name that a diff shows; one behind the last is nothing.
func versionText(a *cli.App, name string, versions []*pb.ResourceVersion, i int) (string, []byte, error) {
	if i >= len(versions) {
		return "/dev/null", nil, nil
	}
	kind, m, _, revision := Unwrap(versions[i].GetResource())
	if versions[i].GetDeleted() {
		return fmt.Sprintf("%s@%d (deleted)", name, revision), nil, nil
	}
	text, err := document.Describe(kind, m)
	if secret := versions[i].GetResource().GetSecret(); secret != nil {
		text = appendSecretStatus(text, secret.GetStatus())
	}
	if versions[i].Candidate != nil {
		return fmt.Sprintf("%s@%d (%s)", name, revision, candidateText(versions[i])), text, err
	}
	return fmt.Sprintf("%s@%d", name, revision), text, err
}

func resourceRollbackCommand(a *cli.App, previewer Previewer) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rollback KIND NAME REVISION", Short: "Restore an earlier revision of a resource as a new revision",
		Long:    "Restore an earlier revision of a resource as a new revision, even if the resource has since been deleted. `history`\nlists the revisions." + kindHelp(),
		Example: "  supercluster rollback route shop 12 -m 'the new host was wrong'", Args: cli.Args(3, 3),
	}
	expect, message, force := cli.RevisionFlag(cmd), cli.MessageFlag(cmd), cli.ForceFlag(cmd)
	g := previewer.guard(a, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		to, err := parseRevision(args[2])
		if err != nil {
			return err
		}
		return g.run(cmd, args[0], g.rollback(args[1], to, *force), func(ctx context.Context, c *cli.Client) error {
			options, err := c.WriteOptions(ctx, *message)
			if err != nil {
				return err
			}
			req := &pb.RollbackResourceRequest{
				Kind: args[0], Tenant: c.Tenant, Namespace: c.Namespace, Name: args[1], ToRevision: to, ExpectRevision: *expect, Options: options, Force: *force,
			}
			if cli.KindName(args[0]) == "route" {
				if err := (&applyRun{a: a, c: c, message: *message}).restoreBackends(ctx, req); err != nil {
					return addHint(err, "the backends of the route must be restored first, so it was not rolled back")
				}
			}
			r, err := c.Resources.RollbackResource(ctx, req)
			if err != nil {
				return err
			}
			a.Warn(cli.KindName(args[0]), args[1], r.GetWarnings())
			return a.Print(r, func(t *cli.Table) {
				if r.GetRollingOut() {
					t.Note("%s %s: revision %d was never promoted, so it is rolling out", cli.KindName(args[0]), args[1], to)
					return
				}
				t.Note("%s %s: rolled back to revision %d as revision %s", cli.KindName(args[0]), args[1], to, cli.WrittenAt(r.GetHeader()))
			})
		})
	}
	return cmd
}
