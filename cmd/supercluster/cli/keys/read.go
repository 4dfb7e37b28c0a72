package keys

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

func getCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "get KEY", Short: "Print the exact value of a key (control characters are escaped on a terminal), or all its fields with -o json or yaml",
		Example: "  supercluster kv get jobs/1\n  supercluster kv get images/logo > logo.png\n  supercluster kv get jobs/1 --revision 12 -o json",
		Args:    cli.Args(1, 1),
	}
	n, revision := notationFlag(cmd), cmd.Flags().Uint64("revision", 0, "read at this revision; 0 is the latest")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		key, err := n.key(args[0])
		if err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			r, err := pb.NewKVServiceClient(c.Conn).GetKey(ctx, &pb.GetKeyRequest{Tenant: c.Tenant, Namespace: c.Namespace, Key: key, Revision: *revision, Read: c.Read})
			if err != nil {
				return err
			}
			value := r.GetKv().GetValue()
			switch {
			case a.Flags.Output != cli.OutputTable:
				return a.Print(r.GetKv(), nil)
			case n.hex:
				value = []byte(n.show(value) + "\n")
			case a.OutputIsTerminal() && !strings.HasSuffix(string(value), "\n"):
				value = append(value, '\n')
			}
			return a.PrintText(value)
		})
	}
	return cmd
}

func listCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [PREFIX]", Short: "List the keys with a prefix, or those of a range, at one revision",
		Example: "  supercluster kv list jobs/ --values\n  supercluster kv list jobs/100 --end jobs/200\n  supercluster kv list /registry/pods/ --count",
		Args:    cli.Args(0, 1),
	}
	r, f := addRangeFlags(cmd), cmd.Flags()
	revision, limit := f.Uint64("revision", 0, "read at this revision; 0 is the latest"), f.Uint32("limit", 0, "list at most this many keys (default all)")
	values, count := f.Bool("values", false, "include the values"), f.Bool("count", false, "print only the number of keys")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r.prefix = !r.bounded()
		selected, err := r.selected(strings.Join(args, ""))
		if err == nil && *count {
			err = cli.RejectFlags(cmd, "cannot be combined with --count", "values", "limit")
		}
		if err != nil {
			return err
		}
		return a.Connect(func(c *cli.Client) error {
			all, err := listKeys(cmd.Context(), a, c, int(*limit), &pb.ListKeysRequest{
				Tenant: c.Tenant, Namespace: c.Namespace, Range: selected, Revision: *revision, KeysOnly: !*values, CountOnly: *count, Read: c.Read,
			})
			if err != nil {
				return err
			}
			if *count {
				return a.Print(all, func(t *cli.Table) { t.Note("%d", all.GetCount()) })
			}
			if all.GetNextPageToken() != "" {
				a.Remark("there are more keys than --limit %d", *limit)
			}
			return cli.PrintEntries(a, all.GetKvs(), *values, func(t *cli.Table) { keyTable(t, all.GetKvs(), r.notation, *values) })
		})
	}
	return cmd
}

// listKeys reads pages until the list ends or has limit keys. It returns the last page with the keys of all.
func listKeys(ctx context.Context, a *cli.App, c *cli.Client, limit int, request *pb.ListKeysRequest) (*pb.ListKeysResponse, error) {
	var all []*pb.KeyValue
	for {
		if !request.GetCountOnly() {
			request.PageSize = uint32(min(cmp.Or(max(limit-len(all), 0), cli.PageSize), cli.PageSize))
		}
		page, err := timed(ctx, a, func(ctx context.Context) (*pb.ListKeysResponse, error) {
			return pb.NewKVServiceClient(c.Conn).ListKeys(ctx, request)
		})
		if err != nil {
			return nil, err
		}
		all, request.PageToken = append(all, page.GetKvs()...), page.GetNextPageToken()
		if request.GetPageToken() == "" || len(all) == limit {
			page.Kvs = all
			return page, nil
		}
	}
}

func keyTable(t *cli.Table, all []*pb.KeyValue, n *notation, values bool) {
	if t.Header = []string{"KEY", "REVISION", "CREATED", "VERSION", "LEASE"}; values {
		t.Header = append(t.Header, "VALUE")
	}
	for _, kv := range all {
		row := []string{n.show(kv.GetKey()), number(kv.GetModifyRevision()), number(kv.GetCreateRevision()), number(kv.GetVersion()), leaseText(kv.GetLease())}
		if values {
			row = append(row, n.show(kv.GetValue()))
		}
		t.Add(row...)
	}
}
