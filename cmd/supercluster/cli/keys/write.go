package keys

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// write runs the only write of a command.
func write(a *cli.App, cmd *cobra.Command, message string, call func(context.Context, *cli.Client, *pb.WriteOptions) error) error {
	return a.CallToWrite(cmd, message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
		return call(ctx, c, options)
	})
}

// putFlags are the flags of put that describe the write.
type putFlags struct {
	*notation
	file, lease                  string
	keepValue, keepLease, create bool
}

func putCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "put KEY [VALUE|-]", Short: "Create or update a key",
		Long: `Create or update a key. The value comes from the VALUE argument, or byte for byte from standard input (-) or --file.
A key and its value have at most 2 MiB together. Put -- before a value that starts with a dash.

Without --lease or --keep-lease, the key is detached from its lease.`,
		Example: `  supercluster kv put jobs/1 pending --create
  supercluster kv put images/logo --file logo.png
  supercluster kv put workers/a 10.0.0.7 --lease "$(supercluster lease grant 30s)"
  supercluster kv put jobs/1 done --if-revision 12 --fence scheduler=9`,
		Args: cli.Args(1, 2),
	}
	p, f := &putFlags{notation: notationFlag(cmd)}, cmd.Flags()
	f.StringVar(&p.file, "file", "", "file that contains the value")
	f.StringVar(&p.lease, "lease", "", "ID of a lease, in hex; the key is deleted when the lease ends")
	f.BoolVar(&p.keepValue, "keep-value", false, "keep the current value; the key must exist")
	f.BoolVar(&p.keepLease, "keep-lease", false, "keep the current lease; the key must exist")
	keepFlags := f.Bool("keep-flags", false, "keep the flags and the lock index that Consul clients see; requires --if-revision")
	f.BoolVar(&p.create, "create", false, "fail if the key exists")
	conditions, message := addConditionFlags(cmd), cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		put, err := p.put(a, args)
		if err != nil {
			return err
		}
		compare, err := conditions.compares(cmd, put.GetKey())
		if p.create && err == nil {
			compare = append(compare, &pb.KeyCompare{Range: &pb.KeyRange{Key: put.GetKey()}, Target: pb.Compare_TARGET_VERSION})
			err = cli.RejectFlags(cmd, "cannot be combined with --create", "if-revision", "keep-value", "keep-lease", "keep-flags")
		}
		if err != nil {
			return err
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			r, err := pb.NewKVServiceClient(c.Writes).PutKey(ctx, &pb.PutKeyRequest{
				Tenant: c.Tenant, Namespace: c.Namespace, Put: put, Compare: compare, Options: options, KeepFlags: *keepFlags,
			})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) { t.Note("%s: revision %d", p.show(put.GetKey()), r.GetHeader().GetRevision()) })
		})
	}
	return cmd
}

func (p *putFlags) put(a *cli.App, args []string) (put *pb.KeyPut, err error) {
	put = &pb.KeyPut{KeepValue: p.keepValue, KeepLease: p.keepLease}
	if put.Key, err = p.key(args[0]); err != nil {
		return nil, err
	}
	if p.lease != "" {
		if p.keepLease {
			return nil, fault.Field("--lease", "cannot be combined with --keep-lease")
		}
		if put.Lease, err = parseLease("--lease", p.lease); err != nil {
			return nil, err
		}
	}
	put.Value, err = p.value(a, args[1:])
	if size := len(put.GetKey()) + len(put.GetValue()); size > rpc.Keys { // it might not even reach the server
		return nil, fault.Oversized("", "a key with its value", size, rpc.Keys)
	}
	return put, err
}

func (p *putFlags) value(a *cli.App, args []string) ([]byte, error) {
	switch given := len(args) > 0; {
	case given && p.file != "" || p.keepValue && (given || p.file != ""):
		return nil, fault.New(fault.Invalid, "specify only one of a value, --file and --keep-value")
	case p.keepValue:
		return nil, nil
	case !given && p.file == "":
		return nil, fault.New(fault.Invalid, "a value is required").WithHint("specify VALUE, - for standard input, or --file")
	case given && args[0] != "-":
		return p.parse("VALUE", args[0])
	}
	return a.ReadFile(cmp.Or(p.file, "-"))
}

func deleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete KEY", Aliases: []string{"del", "rm"}, Short: "Delete a key, or a range of keys in one revision",
		Long:    "Delete a key, or a range of at most 10,000 keys in one revision. A key that does not exist is not an error.",
		Example: "  supercluster kv delete jobs/1 --if-revision 12\n  supercluster kv delete jobs/ --prefix\n  supercluster kv delete --all -n scratch",
		Args:    cli.Args(0, 1),
	}
	r, all := addRangeFlags(cmd).withPrefix(cmd), cmd.Flags().Bool("all", false, "delete all keys of the namespace")
	conditions, message := addConditionFlags(cmd), cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		selected, err := deletedRange(cmd, r, args, *all)
		if err != nil {
			return err
		}
		compare, err := conditions.compares(cmd, selected.GetKey())
		if err != nil {
			return err
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			r, err := pb.NewKVServiceClient(c.Writes).DeleteKeys(ctx, &pb.DeleteKeysRequest{
				Tenant: c.Tenant, Namespace: c.Namespace, Delete: &pb.KeyDelete{Range: selected}, Compare: compare, Options: options,
			})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) {
				t.Note("deleted %s, revision %d", keysText(r.GetDeleted()), r.GetHeader().GetRevision())
			})
		})
	}
	return cmd
}

// deletedRange requires --all to delete everything, so that an unset shell variable cannot.
func deletedRange(cmd *cobra.Command, r *rangeFlags, args []string, all bool) (*pb.KeyRange, error) {
	switch ranged := r.prefix || r.bounded(); {
	case all && (ranged || len(args) > 0):
		return nil, fault.Field("--all", "cannot be combined with a key or a range")
	case (all || ranged) && cmd.Flags().Changed("if-revision"):
		return nil, fault.Field("--if-revision", "applies to one key").WithHint("use `supercluster kv txn` for a condition on a range")
	case all:
		return &pb.KeyRange{Prefix: true}, nil
	case len(args) == 0 || args[0] == "":
		return nil, fault.Field("KEY", "is required").WithHint("to delete all keys of the namespace, use --all")
	}
	return r.selected(args[0])
}
