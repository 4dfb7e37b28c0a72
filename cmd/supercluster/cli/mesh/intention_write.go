package mesh

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/intention"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

const writeHelp = `

SOURCE is [[TENANT/]NAMESPACE/]NAME[@REGION], where NAME is a service, gateway:GATEWAY or *. DESTINATION is a service in
the namespace of -n. If an intention has the same source, destination and HTTP rule, the command changes its action.
An intention that --name selects keeps its HTTP rules and its description, unless flags change or remove them.
Use ` + "`apply`" + ` for an intention with several HTTP rules.`

// atHome reads what a write would replace.
func atHome() *pb.ReadOptions {
	return &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME, Forward: true}
}

func writeCommand(a *cli.App, action pb.IntentionAction, short string) *cobra.Command {
	verb := actionText(action)
	cmd := &cobra.Command{
		Use: verb + " SOURCE DESTINATION", Short: short, Long: short + "." + writeHelp, Args: cli.Args(2, 2),
		Example: fmt.Sprintf("  supercluster intention %s web db\n  supercluster intention %[1]s '*' db\n  supercluster intention %[1]s prod/web api --method GET --prefix /orders", verb),
	}
	m, rule, f := &pb.Intention{Action: action}, &pb.HTTPRule{}, cmd.Flags()
	f.StringVar(&m.Name, "name", "", "name of the intention to create or change (default SOURCE-DESTINATION)")
	f.StringVar(&m.Description, "description", "", "free-form description")
	f.StringVar(&rule.Prefix, "prefix", "", "match only this path and the paths below it")
	f.StringVar(&rule.Path, "path", "", "match only this path")
	f.StringVar(&rule.Regex, "regex", "", "match only the paths that this RE2 expression matches")
	f.StringSliceVar(&rule.Methods, "method", nil, "match only these methods")
	headers, message := f.StringArray("header", nil, "match only requests with this header, as NAME=VALUE; can be repeated"), cli.MessageFlag(cmd)
	patch := cli.NewPatch(cmd, "http or description", map[string]string{
		"description": "description", "prefix": "http", "path": "http", "regex": "http", "method": "http", "header": "http",
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		m.Source, m.Destination = args[0], args[1]
		if rule.Headers, err = parseHeaders(*headers, false); err != nil {
			return err
		}
		if slices.ContainsFunc([]string{"prefix", "path", "regex", "method", "header"}, f.Changed) {
			m.Http = []*pb.HTTPRule{rule}
		}
		if err := policy.NormalizeIntention(m); err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error { return putIntention(ctx, a, c, m, patch, *message) })
	}
	return cmd
}

func putIntention(ctx context.Context, a *cli.App, c *cli.Client, m *pb.Intention, patch *cli.Patch, message string) error {
	m.Tenant, m.Namespace = c.Tenant, c.Namespace
	named := m.GetName() != ""
	if !named {
		all, _, err := listIntentions(ctx, c, atHome(), "")
		if err != nil {
			return err
		}
		m.Name = cmp.Or(sameCalls(all, m).GetName(), freeName(all, m))
	}
	r, err := resource.Edit{Kind: record.KindIntention, Given: m, Message: message, Change: func(stored proto.Message) error {
		old := stored.(*pb.Intention)
		if !named && !proto.Equal(callsOf(old), callsOf(m)) {
			return fault.New(fault.Conflict, "intention %q was modified concurrently", m.GetName()).WithHint("run the command again")
		}
		old.Source, old.Destination, old.Action = m.GetSource(), m.GetDestination(), m.GetAction()
		return patchIntention(patch, old, m)
	}}.Write(ctx, c)
	if err != nil {
		return err
	}
	if len(m.GetHttp()) == 0 && len(r.GetResource().GetIntention().GetHttp()) > 0 {
		r.Warnings = append(r.Warnings, "it still applies only to the requests that its HTTP rules match; to cover all, add --remove http")
	}
	if a.Flags.Output == cli.OutputTable {
		a.Warn(intentionKind, m.GetName(), r.GetWarnings())
	}
	return a.Print(r, func(t *cli.Table) {
		t.Note("intention %s: %s %s to %s, revision %s", m.GetName(), actionText(m.GetAction()), m.GetSource(), m.GetDestination(), cli.WrittenAt(r.GetHeader()))
	})
}

// sameCalls returns the intention with the source, destination and HTTP rules of another, or nil. It
// prefers a deny, which would win over the others.
func sameCalls(all []*pb.Resource, m *pb.Intention) (found *pb.Intention) {
	for _, r := range all {
		o := r.GetIntention()
		denies := o.GetAction() == pb.IntentionAction_INTENTION_ACTION_DENY
		if proto.Equal(callsOf(o), callsOf(m)) && (found == nil || denies) {
			found = o
		}
	}
	return found
}

func callsOf(m *pb.Intention) *pb.Intention {
	return &pb.Intention{Source: m.GetSource(), Destination: m.GetDestination(), Http: m.GetHttp()}
}

// freeName returns SOURCE-DESTINATION, with a hash of the calls if that name is taken or too long.
func freeName(all []*pb.Resource, m *pb.Intention) string {
	name := strings.NewReplacer("*", "all", "/", "-", "@", "-", ":", "-").Replace(m.GetSource()) + "-" + m.GetDestination()
	taken := slices.ContainsFunc(all, func(r *pb.Resource) bool { return r.GetIntention().GetName() == name })
	if !taken && len(name) <= valid.MaxLabel {
		return name
	}
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(callsOf(m)) // it has been validated
	sum := sha256.Sum256(encoded)
	return fmt.Sprintf("%s-%x", name[:min(len(name), valid.MaxLabel-7)], sum[:3])
}

func deleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete {NAME | SOURCE DESTINATION}", Short: "Delete an intention and keep its history",
		Example: "  supercluster intention delete web-db\n  supercluster intention delete web db", Args: cli.Args(1, 2),
	}
	expect, message := cli.RevisionFlag(cmd), cli.MessageFlag(cmd)
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		name, err := intentionName(ctx, c, atHome(), args)
		if err != nil {
			return err
		}
		options, err := c.WriteOptions(ctx, *message)
		if err != nil {
			return err
		}
		warnings := deletionWarnings(ctx, c, name)
		r, err := c.Resources.DeleteResource(ctx, &pb.DeleteResourceRequest{
			Kind: intentionKind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, ExpectRevision: *expect, Options: options,
		})
		if err != nil {
			return err
		}
		if a.Flags.Output == cli.OutputTable {
			a.Warn(intentionKind, name, warnings)
		}
		return a.Print(r, func(t *cli.Table) { t.Note("intention %s deleted, revision %s", name, cli.WrittenAt(r.GetHeader())) })
	})
}

// deletionWarnings warns before an allow for a TCP service is deleted. A caller that cannot read
// the intention or the service may still delete it, and gets no warning.
func deletionWarnings(ctx context.Context, c *cli.Client, name string) []string {
	stored, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{Kind: intentionKind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name})
	m := stored.GetResource().GetIntention()
	if err != nil || m.GetAction() != intention.Allow {
		return nil
	}
	r, err := pb.NewRegistryServiceClient(c.Conn).GetService(ctx, &pb.GetServiceRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: m.GetDestination(), PageSize: 1})
	isTCP := func(p *pb.Port) bool { return p.GetProtocol() == pb.Protocol_PROTOCOL_TCP }
	if err != nil || r.GetService().GetProtocol() != pb.Protocol_PROTOCOL_TCP && !slices.ContainsFunc(r.GetService().GetPorts(), isTCP) {
		return nil
	}
	return []string{intention.ReconnectText(m.GetDestination())}
}

// patchIntention changes a stored intention. A flag replaces one condition of its HTTP rule, because dropping the others would make
// the intention match more requests.
func patchIntention(patch *cli.Patch, stored, given *pb.Intention) error {
	before := stored.GetHttp()
	if err := patch.Apply(stored, given); err != nil {
		return err
	}
	if len(before) == 0 || len(given.GetHttp()) == 0 || slices.Contains(patch.Removed(), "http") {
		return nil
	}
	if len(before) > 1 {
		return fault.New(fault.Invalid, "intention %q has %d HTTP rules, and flags describe only one", given.GetName(), len(before)).
			WithHint("change it with `apply`, or add --remove http to replace all rules")
	}
	old, rule := before[0], stored.GetHttp()[0]
	rule.HeaderPatterns = old.GetHeaderPatterns()
	if !patch.Changed("prefix", "path", "regex") {
		rule.Prefix, rule.Path, rule.Regex = old.GetPrefix(), old.GetPath(), old.GetRegex()
	}
	if !patch.Changed("method") {
		rule.Methods = old.GetMethods()
	}
	if !patch.Changed("header") {
		rule.Headers = old.GetHeaders()
	}
	return nil
}
