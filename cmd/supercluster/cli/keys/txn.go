package keys

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

func txnCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "txn [FILE|-]", Short: "Run an atomic compare-then-else transaction on keys",
		Long: `Evaluate comparisons, then run one of two lists of operations on keys, all atomically. The file (standard input by
default) is JSON or YAML:

  compare: [{range: {key: jobs/1}, target: value, operator: "=", value: pending}]
  then:    [{put: {key: jobs/1, value: running}}, {delete: {range: {key: logs/1/, prefix: true}}}]
  else:    [{get: {range: {key: jobs/1}}}]

The targets are modify_revision, create_revision, version, lease, lock and value. The operators are =, !=, > and <.
The target value is compared with the "value" field, and the other targets with "number". The operation txn nests
another transaction. Keys and values are text, or base64 after the YAML tag !!binary. Write a lease ID as 0xID.
If a comparison is false, the transaction runs "else". The exit code is then 5 if there is no "else", or with --fail-on-else.

A missing or deleted key has modify_revision, create_revision, version and lease 0. Every comparison of its value is
false, even with !=. An empty range counts as one missing key. For a lock that nobody holds, = is false and != is true.`,
		Example: "  supercluster kv txn claim.yaml\n  echo 'then: [{put: {key: a, value: x}}, {put: {key: b, value: y}}]' | supercluster kv txn",
		Args:    cli.Args(0, 1),
	}
	message, outcome := cli.MessageFlag(cmd), cli.FailOnElseFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		txn, err := readTxn(a, cmp.Or(strings.Join(args, ""), "-"))
		if err != nil {
			return err
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			r, err := pb.NewKVServiceClient(c.Writes).TxnKeys(ctx, &pb.TxnKeysRequest{Tenant: c.Tenant, Namespace: c.Namespace, Txn: txn, Options: options})
			if err != nil {
				return err
			}
			err = a.Print(r, func(t *cli.Table) {
				ran, ops := branch(txn, r.GetSucceeded())
				t.Note("%s ran, revision %d", ran, r.GetHeader().GetRevision())
				noteResults(t, "", ops, r.GetResults())
			})
			return cmp.Or(err, outcome(r.GetSucceeded(), len(txn.GetElse()) > 0))
		})
	}
	return cmd
}

func readTxn(a *cli.App, file string) (*pb.KeyTxn, error) {
	data, err := a.ReadFile(file)
	if err != nil {
		return nil, err
	}
	docs, err := document.Parse(file, data)
	if err != nil {
		return nil, err
	}
	if len(docs) != 1 {
		return nil, fault.New(fault.Invalid, "%s: contains %d transactions, expected one", file, len(docs))
	}
	txn := &pb.KeyTxn{}
	return txn, docs[0].Message(txn)
}

func branch(txn *pb.KeyTxn, succeeded bool) (string, []*pb.KeyOp) {
	if succeeded {
		return "then", txn.GetThen()
	}
	return "else", txn.GetElse()
}

func noteResults(t *cli.Table, indent string, ops []*pb.KeyOp, results []*pb.KeyResult) {
	var n notation
	for i, r := range results[:min(len(results), len(ops))] {
		switch op := ops[i].GetOp().(type) {
		case *pb.KeyOp_Put:
			t.Note("%sput %s", indent, n.show(op.Put.GetKey()))
		case *pb.KeyOp_Delete:
			t.Note("%sdelete %s: %s", indent, n.show(op.Delete.GetRange().GetKey()), keysText(r.GetCount()))
		case *pb.KeyOp_Get:
			t.Note("%sget %s: %s", indent, n.show(op.Get.GetRange().GetKey()), keysText(r.GetCount()))
		case *pb.KeyOp_Txn:
			ran, inner := branch(op.Txn, r.GetSucceeded())
			t.Note("%stxn: %s ran", indent, ran)
			noteResults(t, indent+"  ", inner, r.GetResults())
		}
		if r.GetTruncated() {
			t.Note("%s  truncated: the keys have grown too large for the response", indent)
		}
		for _, kv := range r.GetKvs() {
			t.Note("%s  %s, revision %d: %s", indent, n.show(kv.GetKey()), kv.GetModifyRevision(), n.show(kv.GetValue()))
		}
	}
}
