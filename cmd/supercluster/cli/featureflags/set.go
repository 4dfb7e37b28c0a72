package featureflags

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/registry/flagspec"
)

// maxAttempts limits how often a change is applied again after someone else has written the flag.
const maxAttempts = 10

const setHelp = `Change a flag and keep the rest of its definition. VARIANT becomes the default variant, which is served when no rule
matches. A flag that does not exist is created: with the variants of --variant, or as a boolean flag with the variants
on and off. --disable and --enable never create a flag.

With --override, everyone in this region receives VARIANT: the rules are skipped, unless you add --enable or --split.

--split sets the last rule, which divides all remaining contexts by their targetingKey. Variants keep their order when
you change the percentages, so raising the first share never takes its variant away from anyone. To write rules with
conditions, use ` + "`apply`."

func setCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME [VARIANT]", Short: "Set the default variant or the split of a flag, creating the flag if needed", Long: setHelp,
		Example: "  supercluster flag set checkout on\n  supercluster flag set checkout off --split on=10,off=90\n" +
			"  supercluster flag set checkout off --disable -m 'payments fail'\n" +
			"  supercluster flag set checkout off --override 1h\n" +
			"  supercluster flag set page-size small --variant small=20 --variant large=100",
		Args: cli.Args(1, 2),
	}
	e, f := &edit{}, cmd.Flags()
	f.StringArrayVar(&e.variants, "variant", nil, "add or change a variant, as NAME=VALUE; VALUE is JSON or plain text (repeatable)")
	f.StringSliceVar(&e.split, "split", nil, "divide contexts between variants, as VARIANT=PERCENT,...; the percentages must add up to 100")
	f.BoolVar(&e.noSplit, "no-split", false, "remove the rule that --split has set")
	f.BoolVar(&e.disable, "disable", false, "skip all rules, so that everyone receives the default variant")
	f.BoolVar(&e.enable, "enable", false, "apply the rules again after --disable")
	description := f.String("description", "", "purpose of the flag")
	override := resource.OverrideFlag(cmd)
	expect, message := cli.RevisionFlag(cmd), cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 2 {
			e.defaultVariant = &args[1]
		}
		if f.Changed("description") {
			e.description = description
		}
		if err := flagspec.Name("NAME", args[0]); err != nil {
			return err
		}
		if err := e.check(); err != nil {
			return err
		}
		if duration, err := override(); err != nil {
			return err
		} else if duration != nil {
			return a.CallToWrite(cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
				return setOverride(ctx, a, c, args[0], e, &pb.PutOverrideRequest{Duration: duration, Options: options})
			})
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			for attempt := 1; ; attempt++ {
				err := set(ctx, a, c, args[0], e, *expect, *message)
				raced := fault.Is(err, fault.Conflict) || fault.Is(err, fault.Exists)
				if !raced || *expect != 0 || attempt == maxAttempts {
					return err
				}
			}
		})
	}
	return cmd
}

// set reads a flag from its home, and writes the edited flag unless it has changed since.
func set(ctx context.Context, a *cli.App, c *cli.Client, name string, e *edit, expect uint64, message string) error {
	got, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME, Forward: true},
	})
	old := got.GetResource().GetFlag()
	def, revision := proto.CloneOf(old), old.GetSource().GetRevision()
	var similar string
	switch {
	case fault.Is(err, fault.NotFound) && (e.disable || e.enable):
		hint := "--disable and --enable do not create a flag; see `supercluster flag list`"
		if similar = similarFlag(ctx, c, name); similar != "" {
			hint = fmt.Sprintf("did you mean %q?", similar)
		}
		err = fault.New(fault.NotFound, "there is no flag %q", name).WithHint("%s", hint)
	case fault.Is(err, fault.NotFound) && expect == 0:
		similar = similarFlag(ctx, c, name)
		def, err = e.newFlag(&pb.Flag{Tenant: c.Tenant, Namespace: c.Namespace, Name: name})
	case err == nil && expect != 0 && expect != revision:
		err = fault.New(fault.Conflict, "flag %q is at revision %d, not %d", name, revision, expect).WithRevision(revision)
	}
	if err != nil {
		return err
	}
	if err := e.apply(def); err != nil {
		return err
	}
	if proto.Equal(def, old) {
		return report(a, e, def, &pb.PutResourceResponse{Resource: got.GetResource(), Warnings: overrideWarnings(ctx, c, name)}, "unchanged")
	}
	def.Meta, def.Source = nil, nil
	req := &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Flag{Flag: def}}, CreateOnly: old == nil, ExpectRevision: revision}
	if req.Options, err = c.PartOptions(ctx, message, req); err != nil { // each attempt needs its own request ID
		return err
	}
	resp, err := c.Resources.PutResource(ctx, req)
	if err != nil {
		return err
	}
	outcome := "revision " + cli.WrittenAt(resp.GetHeader())
	if old == nil {
		outcome = "created, " + outcome
	}
	if similar != "" {
		resp.Warnings = append(resp.Warnings, fmt.Sprintf("this is a new flag; did you mean the existing flag %q?", similar))
	}
	return report(a, e, def, resp, outcome)
}

// setOverride edits the flag that this region serves, without asking its home.
func setOverride(ctx context.Context, a *cli.App, c *cli.Client, name string, e *edit, req *pb.PutOverrideRequest) error {
	got, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, WithOverrides: true})
	def := got.GetResource().GetFlag()
	var warnings []string
	if fault.Is(err, fault.NotFound) && !e.disable && !e.enable {
		if similar := similarFlag(ctx, c, name); similar != "" {
			warnings = append(warnings, fmt.Sprintf("did you mean the existing flag %q?", similar))
		}
		def, err = e.newFlag(&pb.Flag{Tenant: c.Tenant, Namespace: c.Namespace, Name: name})
	}
	if err != nil {
		return err
	}
	if err := e.apply(def); err != nil {
		return err
	}
	if e.defaultVariant != nil && !e.enable && len(e.split) == 0 && len(def.GetRules()) > 0 {
		def.Disabled = true // in an emergency, no rule may serve another variant
	}
	def.Meta, def.Source = nil, nil
	req.Resource = &pb.Resource{Value: &pb.Resource_Flag{Flag: def}}
	return resource.PutOverride(ctx, a, c, req, append(warnings, e.warnings(def)...))
}

// overrideWarnings returns a warning if an override hides a flag. After a write, the server supplies it.
func overrideWarnings(ctx context.Context, c *cli.Client, name string) []string {
	got, _ := c.Resources.GetResource(ctx, &pb.GetResourceRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name})
	if until := got.GetResource().GetOverriddenUntil(); until != nil {
		return []string{"an override hides this value in this region until " + cli.TimeText(until) + "; end it with `supercluster override delete`"}
	}
	return nil
}

// similarFlag returns the flag of which name may be a misspelling, or "".
func similarFlag(ctx context.Context, c *cli.Client, name string) string {
	req := &pb.ListResourcesRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, PageSize: cli.PageSize}
	resources, _, err := cli.ListAll(ctx, c.Resources.ListResources, req, (*pb.ListResourcesResponse).GetResources)
	if err != nil { // a role can allow a write without a list
		return ""
	}
	var names []string
	for _, r := range resources {
		if other := r.GetFlag().GetName(); other != name {
			names = append(names, other)
		}
	}
	return config.Nearest(name, names)
}

func report(a *cli.App, e *edit, def *pb.Flag, resp *pb.PutResourceResponse, outcome string) error {
	resp.Warnings = append(resp.Warnings, e.warnings(def)...)
	a.Warn(kind, def.GetName(), resp.GetWarnings())
	state := "default " + def.GetDefaultVariant()
	if len(def.GetRules()) > 0 || def.GetDisabled() {
		state = fmt.Sprintf("%s, %s", state, rulesText(def))
	}
	return a.Print(resp, func(t *cli.Table) { t.Note("flag %s: %s (%s)", def.GetName(), outcome, state) })
}
