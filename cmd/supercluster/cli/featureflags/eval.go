package featureflags

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

const evalHelp = `Ask the server which variant a context receives, and why. Without NAME, evaluate every flag of the namespace.

In --attribute KEY=VALUE, true, 42, 2.5 and ["a"] are JSON values, and other text is a string. Rules never convert between
types, so write 'id="42"' for a string that looks like a number. --attribute also takes a whole JSON object.`

func evalCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "eval [NAME]", Short: "Evaluate a flag, or all flags, for a context", Long: evalHelp,
		Example: "  supercluster flag eval checkout\n  supercluster flag eval checkout --targeting-key user-42 --attribute plan=pro --attribute age=31\n" +
			`  supercluster flag eval --attribute '{"targetingKey": "user-42", "groups": ["beta"]}' -o json`,
		Args: cli.Args(0, 1),
	}
	given := &contextFlag{cmd: cmd}
	cmd.Flags().Var(given, "context", "context to use instead of the current context; KEY=VALUE or a JSON object is read as --attribute")
	listed := cmd.Flags().StringArray("attribute", nil, "attribute of the evaluation context as KEY=VALUE, or a JSON object of attributes (repeatable)")
	key := cmd.Flags().String("targeting-key", "", "ID of the user or other subject, which splits use")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		attributes := &structpb.Struct{Fields: map[string]*structpb.Value{}}
		err := cmp.Or(addAttributes(attributes, "--context", given.values), addAttributes(attributes, "--attribute", *listed))
		if err == nil && cmd.Flags().Changed("targeting-key") {
			err = addAttribute(attributes, "--targeting-key", flags.TargetingKey, structpb.NewStringValue(*key))
		}
		if err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			if len(args) == 0 {
				return evalAll(ctx, a, c, attributes)
			}
			return evalOne(ctx, a, c, args[0], attributes)
		})
	}
	return cmd
}

// readOptions makes an evaluation reflect an earlier `flag set`, unless --level says otherwise.
func readOptions(c *cli.Client) *pb.ReadOptions {
	if proto.Size(c.Read) == 0 {
		return &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}
	}
	return c.Read
}

func evalOne(ctx context.Context, a *cli.App, c *cli.Client, name string, attributes *structpb.Struct) error {
	resp, err := pb.NewFlagServiceClient(c.Conn).EvaluateFlag(ctx, &pb.EvaluateFlagRequest{
		Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Context: attributes, Read: readOptions(c),
	})
	if err != nil {
		return err
	}
	e := resp.GetEvaluation()
	if e.GetError() != "" {
		return fault.New(fault.Unsupported, "the server cannot evaluate flag %q: %s", name, e.GetError()).WithHint("upgrade this region")
	}
	// The definition is only needed for warnings, so the result stands if it cannot be read.
	get := &pb.GetResourceRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Read: c.Read, WithOverrides: true}
	if got, err := c.Resources.GetResource(ctx, get); err == nil {
		a.Warn(kind, name, contextWarnings(got.GetResource().GetFlag(), attributes, e))
	}
	return a.Print(e, func(t *cli.Table) { evalTable(t, e) })
}

func evalAll(ctx context.Context, a *cli.App, c *cli.Client, attributes *structpb.Struct) error {
	resp, err := pb.NewFlagServiceClient(c.Conn).EvaluateFlags(ctx, &pb.EvaluateFlagsRequest{
		Tenant: c.Tenant, Namespace: c.Namespace, Context: attributes, Read: readOptions(c),
	})
	if err != nil {
		return err
	}
	return cli.PrintList(a, resp.GetEvaluations(), func(t *cli.Table) { evalTable(t, resp.GetEvaluations()...) })
}

func evalTable(t *cli.Table, all ...*pb.FlagEvaluation) {
	t.Header = []string{"NAME", "VALUE", "VARIANT", "REASON", "RULE"}
	for _, e := range all {
		value := valueText(e.GetValue())
		if len(all) > 1 {
			value = shorten(value)
		}
		t.Add(e.GetName(), value, cli.OrDash(e.GetVariant()), e.GetReason(), cli.OrDash(e.GetRule()))
		if until := e.GetOverrideExpires(); until != nil {
			t.Note("%s: override in this region until %s", e.GetName(), cli.TimeText(until))
		}
		if e.GetError() != "" {
			t.Note("%s: %s", e.GetName(), e.GetError())
		}
	}
}
