package resource

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// TxnCommand returns the `txn` command.
func TxnCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "txn [FILE|-]", Short: "Run an atomic compare-then-else transaction on config entries",
		Long: `Evaluate comparisons, then run one of two lists of operations on config entries, all atomically. The file (standard
input by default) is JSON or YAML:

  compare: [{name: shop/limits, target: modify_revision, operator: "=", number: 12}]
  then:    [{put: {name: shop/limits, value: '{"limit": 20}', format: json}}]
  else:    [{get: {name: shop/limits}}]

The targets are modify_revision, create_revision, version and value. The operators are
=, !=, > and <. The target value is compared with the "value" field, and the other targets with "number".
The target lock is true if "number" is the fencing token of a current holder of the lock "name"; see docs/guides/locks.md.
If a comparison is false, the transaction runs "else". The exit code is then 5 if there is no "else", or with --fail-on-else.

A missing or deleted entry has modify_revision, create_revision and version 0. Every comparison of its value is false,
even with !=. For a lock that nobody holds, = is false and != is true.`,
		Example: `  supercluster txn swap.json
  echo '{"compare": [{"name": "lock", "target": "version", "number": 0}], "then": [{"put": {"name": "lock", "value": "me"}}]}' | supercluster txn`,
		Args: cli.Args(0, 1),
	}
	message, outcome := cli.MessageFlag(cmd), cli.FailOnElseFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		file := "-"
		if len(args) == 1 {
			file = args[0]
		}
		data, err := a.ReadFile(file)
		if err != nil {
			return err
		}
		docs, err := document.Parse(file, data)
		if err != nil {
			return err
		}
		if len(docs) != 1 {
			return fault.New(fault.Invalid, "%s: contains %d transactions, expected one", file, len(docs))
		}
		var request pb.TxnRequest
		if err := docs[0].Message(&request); err != nil {
			return err
		}
		return runTxn(a, cmd, &request, *message, outcome)
	}
	return cmd
}

func runTxn(a *cli.App, cmd *cobra.Command, request *pb.TxnRequest, message string, outcome func(succeeded, hasElse bool) error) error {
	if err := cmp.Or(checkFilePlace(cmd, request.GetTenant(), request.GetNamespace()), agrees(cmd, cli.RequestIDFlag, request.GetOptions().GetRequestId())); err != nil {
		return err
	}
	return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		c.UseOptions(request.GetOptions())
		options, err := c.WriteOptions(ctx, cmp.Or(message, request.GetOptions().GetMessage()))
		if err != nil {
			return err
		}
		request.Tenant, request.Namespace = cmp.Or(request.Tenant, c.Tenant), cmp.Or(request.Namespace, c.Namespace)
		request.Options = options
		r, err := c.Configs.Txn(ctx, request)
		if err != nil {
			return err
		}
		for _, w := range r.GetWarnings() {
			a.Remark("warning: %s", w)
		}
		return cmp.Or(a.Print(r, func(t *cli.Table) { txnTable(t, request, r) }), outcome(r.GetSucceeded(), len(request.GetElse()) > 0))
	})
}

func txnTable(t *cli.Table, request *pb.TxnRequest, r *pb.TxnResponse) {
	ran, ops := "then", request.GetThen()
	if !r.GetSucceeded() {
		ran, ops = "else", request.GetElse()
	}
	t.Note("%s ran, revision %d", ran, r.GetHeader().GetRevision())
	for i, result := range r.GetResults() {
		if i >= len(ops) {
			break
		}
		switch op := ops[i].GetOp().(type) {
		case *pb.TxnOp_Put_:
			t.Note("put %s", op.Put.GetName())
		case *pb.TxnOp_Delete_:
			t.Note("delete %s: %d", op.Delete.GetName(), result.GetDeleted())
		case *pb.TxnOp_Get_:
			if result.GetConfig() == nil {
				t.Note("get %s: does not exist", op.Get.GetName())
				continue
			}
			t.Note("get %s, revision %d: %s", op.Get.GetName(), cli.HomeRevision(result.GetConfig()), result.GetConfig().GetValue())
		}
	}
}

// checkFilePlace rejects a --tenant or --namespace that a file contradicts.
func checkFilePlace(cmd *cobra.Command, tenant, namespace string) error {
	if err := agrees(cmd, "tenant", tenant); err != nil {
		return err
	}
	return agrees(cmd, "namespace", namespace)
}

// agrees fails if a flag was given and a file has another value for it.
func agrees(cmd *cobra.Command, name, inFile string) error {
	if f := cmd.Flag(name); f.Changed && inFile != "" && f.Value.String() != inFile {
		return fault.Field("--"+name, "is %q, but the file specifies %q", f.Value.String(), inFile).WithHint("omit one of the flags")
	}
	return nil
}
