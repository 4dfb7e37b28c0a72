package resource

import (
	"context"
	"fmt"
	"strconv"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// historyPage is more than the versions that are kept: a page of a history ends by its size in bytes.
const historyPage = 1000

// historyPages reads the newest versions of a record, page by page; limit 0 is all.
func historyPages[V any](limit uint32, fetch func(limit uint32, token string) ([]V, string, error)) ([]V, error) {
	left := limit
	return cli.Pages(func(token string) ([]V, string, error) {
		versions, next, err := fetch(left, token)
		if limit > 0 {
			if left -= min(left, uint32(len(versions))); left == 0 {
				next = ""
			}
		}
		return versions, next, err
	})
}

// diffLimit is how many versions a diff needs: without revisions the last two, else all.
func diffLimit(revisions [2]uint64) uint32 {
	if revisions == [2]uint64{} {
		return 2
	}
	return 0
}

// checkPast rejects revisions that the home of a record has not reached, if the home answered.
func checkPast(h *pb.ReadHeader, home string, revisions [2]uint64) error {
	if newest := max(revisions[0], revisions[1]); home == h.GetRegion() && newest > h.GetRevision() {
		return fault.New(fault.FutureRevision, "revision %d does not exist yet: the latest is %d", newest, h.GetRevision())
	}
	return nil
}

func configHistory(ctx context.Context, c *cli.Client, name string, keysOnly bool, limit uint32) (all []*pb.ConfigVersion, h *pb.ReadHeader, err error) {
	all, err = historyPages(limit, func(limit uint32, token string) ([]*pb.ConfigVersion, string, error) {
		r, err := c.Configs.ListConfigHistory(ctx, &pb.ListConfigHistoryRequest{
			Read: c.Read, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, KeysOnly: keysOnly, Limit: limit,
			PageSize: historyPage, PageToken: token,
		})
		h = r.GetHeader()
		return r.GetVersions(), r.GetNextPageToken(), err
	})
	return all, h, err
}

func configHistoryCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "history NAME", Short: "List the retained versions of an entry, newest first", Example: "  supercluster config history shop/limits", Args: cli.Args(1, 1)}
	limit := cmd.Flags().Uint32("limit", 0, "maximum number of versions; 0 is unlimited")
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		all, _, err := configHistory(ctx, c, args[0], a.Flags.Output == cli.OutputTable, *limit)
		if err != nil {
			return err
		}
		return cli.PrintList(a, all, func(t *cli.Table) {
			t.Header = []string{"REVISION", "VERSION", "CHANGE", "FORMAT", "TIME", "AUTHOR", "MESSAGE"}
			for _, v := range all {
				row := configRow(v.GetConfig())
				change := "put"
				if v.GetDeleted() {
					change = "delete"
				}
				t.Add(row[2], row[3], change, row[1], row[4], row[5], row[6])
			}
		})
	})
}

func configDiffCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "diff NAME [FROM [TO]]", Short: "Show the changes between two revisions of an entry (by default, the last write)",
		Example: "  supercluster config diff shop/limits\n  supercluster config diff shop/limits 12 15", Args: cli.Args(1, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			var revisions [2]uint64
			for i, text := range args[1:] {
				var err error
				if revisions[i], err = parseRevision(text); err != nil {
					return err
				}
			}
			return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
				versions, h, err := configHistory(ctx, c, args[0], false, diffLimit(revisions))
				if err == nil && len(versions) > 0 {
					err = checkPast(h, versions[0].GetConfig().GetSource().GetRegion(), revisions)
				}
				if err != nil {
					return err
				}
				return diffConfig(a, args[0], versions, revisions[0], revisions[1])
			})
		},
	}
}

func parseRevision(text string) (uint64, error) {
	v, err := strconv.ParseUint(text, 10, 64)
	if err != nil || v == 0 {
		return 0, fault.New(fault.Invalid, "%q is not a valid revision", text)
	}
	return v, nil
}

// diffConfig prints what changed from one version to another; 0 stands for the one before the newest, and the newest.
func diffConfig(a *cli.App, name string, versions []*pb.ConfigVersion, from, to uint64) error {
	after, err := versionAt(name, versions, to)
	if err != nil {
		return err
	}
	var before *pb.ConfigVersion
	if from != 0 {
		if before, err = versionAt(name, versions, from); err != nil {
			return err
		}
	} else {
		for i, v := range versions {
			if v == after && i+1 < len(versions) {
				before = versions[i+1]
			}
		}
	}
	label := func(v *pb.ConfigVersion) (string, []byte) {
		switch {
		case v == nil:
			return "/dev/null", nil
		case v.GetDeleted():
			return fmt.Sprintf("%s@%d (deleted)", name, cli.HomeRevision(v.GetConfig())), nil
		}
		return fmt.Sprintf("%s@%d", name, cli.HomeRevision(v.GetConfig())), v.GetConfig().GetValue()
	}
	oldName, oldText := label(before)
	newName, newText := label(after)
	return printDiff(a, oldName, newName, diff.Diff(oldName, oldText, newName, newText))
}

// printDiff prints what changed between two texts.
func printDiff(a *cli.App, oldName, newName string, text []byte) error {
	if a.Flags.Output != cli.OutputTable {
		return a.PrintPlain(map[string]string{"from": oldName, "to": newName, "diff": string(text)}, &cli.Table{})
	}
	if len(text) == 0 {
		a.Say("%s and %s have the same content", oldName, newName)
		return nil
	}
	return a.PrintText(text)
}

// versionAt finds the version that was the newest at a revision.
func versionAt(name string, versions []*pb.ConfigVersion, revision uint64) (*pb.ConfigVersion, error) {
	for _, v := range versions {
		if revision == 0 || cli.HomeRevision(v.GetConfig()) <= revision {
			return v, nil
		}
	}
	return nil, fault.New(fault.NotFound, "%s has no retained version at revision %d", name, revision).
		WithHint("run `supercluster config history %s` to list the versions", name)
}

func configRollbackCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rollback NAME REVISION", Short: "Restore the content of an earlier revision as a new revision",
		Example: "  supercluster config rollback shop/limits 12 -m 'limits were too low'", Args: cli.Args(2, 2),
	}
	expect, message := cli.RevisionFlag(cmd), cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		to, err := parseRevision(args[1])
		if err != nil {
			return err
		}
		return a.CallToWrite(cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			r, err := c.Configs.RollbackConfig(ctx, &pb.RollbackConfigRequest{
				Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0], ToRevision: to, ExpectRevision: *expect, Options: options,
			})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) {
				t.Note("%s: rolled back to revision %d as revision %s", args[0], to, cli.WrittenAt(r.GetHeader()))
			})
		})
	}
	return cmd
}
