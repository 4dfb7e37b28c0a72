package secrets

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

func listCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [PREFIX]", Short: "List secrets, without their values",
		Example: "  supercluster secret list\n  supercluster secret list db/ --deleted -o json",
		Args:    cli.Args(0, 1), ValidArgsFunction: completeName(a),
	}
	flagged := cmd.Flags().String("prefix", "", "list only names with this prefix; the same as PREFIX")
	deleted, watch := cmd.Flags().Bool("deleted", false, "include secrets whose current version is deleted or destroyed"), cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && *flagged != "" {
			return fault.New(fault.Invalid, "specify either PREFIX or --prefix, not both")
		}
		prefix := cmp.Or(strings.Join(args, ""), *flagged)
		return a.Show(cmd, *watch, pb.Kind_KIND_SECRET, prefix, func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			req := &pb.ListResourcesRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Prefix: prefix, Read: c.Read, PageSize: cli.PageSize}
			resources, first, err := cli.ListAll(ctx, c.Resources.ListResources, req, (*pb.ListResourcesResponse).GetResources)
			if err != nil {
				return nil, err
			}
			var all []*pb.Secret
			for _, r := range resources {
				m := withExpiry(r.GetSecret())
				if state := secretspec.Version(m, 0).GetState(); *deleted || state != secretspec.Deleted && state != secretspec.Destroyed {
					all = append(all, m)
					if from := m.GetStatus().GetSupersededFrom(); from != "" {
						a.Remark("warning: secret %q has versions that the new home of %q lacks: write those that you need there, then destroy it", m.GetName(), from)
					}
					if problem := cmp.Or(m.GetStatus().GetRestoreProblem(), m.GetStatus().GetReplicationProblem()); problem != "" {
						a.Remark("warning: secret %q: %s", m.GetName(), problem)
					}
				}
			}
			if len(resources) == 0 && prefix != "" {
				a.Remark("warning: no secret starts with %q", prefix)
			}
			return first.GetHeader(), cli.PrintList(a, all, func(t *cli.Table) { listTable(t, all) })
		})
	}
	return cmd
}

func listTable(t *cli.Table, all []*pb.Secret) {
	t.Header = []string{"NAME", "VERSION", "STATE", "FIELDS", "TIME", "EXPIRES", "ROTATION", "HOME"}
	for _, m := range all {
		v, fields := secretspec.Version(m, 0), m.GetStatus().GetFields()
		if most := 4; len(fields) > most {
			fields = append(fields[:most-1:most-1], fmt.Sprintf("+%d", len(fields)-most+1))
		}
		rotation := cli.OrDash(secretspec.Method(m))
		if secretspec.Paused(m) {
			rotation = "paused"
		}
		if m.GetStatus().GetRotation().GetError() != "" {
			rotation += ", failing"
		}
		t.Add(m.GetName(), fmt.Sprint(v.GetVersion()), cmp.Or(v.GetState(), "empty"), cli.OrDash(strings.Join(fields, ",")),
			cli.TimeText(v.GetCreated()), cli.TimeText(v.GetExpires()), rotation, cli.OrDash(m.GetStatus().GetHome()))
	}
}

func historyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "history NAME", Short: "List the retained versions of a secret, newest first",
		Example: "  supercluster secret history db/main", Args: cli.Args(1, 1), ValidArgsFunction: completeName(a),
	}
	limit := cmd.Flags().Uint32("limit", 0, "maximum number of versions; 0 is unlimited")
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		m, _, err := readMetadata(ctx, c, args[0])
		if err != nil {
			return err
		}
		all := m.GetStatus().GetVersions()
		slices.Reverse(all)
		if *limit > 0 {
			all = all[:min(len(all), int(*limit))]
		}
		return cli.PrintList(a, all, func(t *cli.Table) {
			t.Header = []string{"VERSION", "STATE", "TIME", "EXPIRES", "AUTHOR", "MESSAGE"}
			for _, v := range all {
				t.Add(fmt.Sprint(v.GetVersion()), stateText(m, v, time.Now()), cli.TimeText(v.GetCreated()), cli.TimeText(v.GetExpires()), cli.OrDash(v.GetAuthor()), v.GetMessage())
			}
		})
	})
}

// stateText describes the state of a version and of its credential.
func stateText(m *pb.Secret, v *pb.SecretVersion, now time.Time) string {
	state, end := v.GetState(), cli.TimeText(v.GetValidUntil())
	switch {
	case v.GetValidUntil() == nil:
		return state
	case v.GetRetired() && state == secretspec.Active:
		return "revoked, overlap ended " + end
	case v.GetRetired():
		return state + ", revoked, overlap ended " + end
	case secretspec.InOverlap(v, now):
		return state + ", overlap until " + end
	case secretspec.Unrevoked(m, v):
		return state + ", not yet revoked, overlap ended " + end
	case secretspec.LeftValid(m, v):
		return state + ", overlap ended " + end + ", not revoked"
	}
	return state + ", overlap ended " + end
}
