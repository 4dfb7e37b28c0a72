package resource

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// KindCommands returns the commands that work on every kind: get, put, delete, history, diff and
// rollback. p previews the writes of placements, and may be nil.
func KindCommands(a *cli.App, p Previewer) []*cobra.Command {
	all := []*cobra.Command{
		resourceGetCommand(a), resourcePutCommand(a, p), resourceDeleteCommand(a, p), resourceHistoryCommand(a), resourceDiffCommand(a),
		resourceRollbackCommand(a, p),
	}
	for _, cmd := range all {
		cli.RegionWideFlag(cmd)
	}
	return all
}

var kindHelp = sync.OnceValue(func() string {
	return "\n\nKIND is one of " + kindLines(registry.ResourceKinds()) + "."
})

// kindLines lists kinds in lines that fit the width of the help.
func kindLines(kinds []string) string {
	var lines []string
	for line := range slices.Chunk(kinds, 9) {
		lines = append(lines, strings.Join(line, ", "))
	}
	return strings.Join(lines, ",\n")
}

// Unwrap returns the kind, message, name and home revision of a resource.
func Unwrap(r *pb.Resource) (kind string, m proto.Message, name string, revision uint64) {
	ref, err := registry.ResourceRef(r)
	if err != nil {
		return "resource", r, "", 0
	}
	wrapped := r.ProtoReflect()
	m = wrapped.Get(wrapped.Descriptor().Fields().ByName(registry.FieldOf(ref.Kind))).Message().Interface()
	return ref.Kind.Name(), m, ref.Name, cli.HomeRevision(registry.ResourceRecord(r))
}

// resourceRow is a row of a list: name, revision, version, time, author, message.
func resourceRow(r *pb.Resource) []string {
	_, m, name, revision := Unwrap(r)
	is, _ := m.(interface{ GetMeta() *pb.Meta })
	if is == nil {
		is = &pb.Tenant{} // of a kind that only a newer server knows
	}
	return []string{name, fmt.Sprint(revision), fmt.Sprint(is.GetMeta().GetVersion()), cli.TimeText(r.GetTime()), cli.OrDash(r.GetAuthor()), r.GetMessage()}
}

func resourceGetCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "get KIND [NAME]", Short: "Print a resource as an `apply` document, or list the resources of a kind",
		Long:    "Print a resource as an `apply` document, or list the resources of a kind. With -o json or yaml, print the server's\nfull response." + kindHelp(),
		Example: "  supercluster get route\n  supercluster get route shop > shop.yaml\n  supercluster get service web --revision 12\n  supercluster get placement --watch", Args: cli.Args(0, 2),
	}
	revision := cmd.Flags().Uint64("revision", 0, "with NAME, read at this revision; 0 is the latest")
	prefix := cmd.Flags().String("prefix", "", "list only names with this prefix")
	watch := cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return fault.Field("KIND", "is required").WithHint("use one of %s", strings.Join(registry.ResourceKinds(), ", "))
		}
		if len(args) == 1 {
			if err := cli.RejectFlags(cmd, "requires a NAME: lists always show the latest revision", "revision"); err != nil {
				return err
			}
			return a.ShowStored(cmd, *watch, watchedKind(args[0]), *prefix, false, func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
				return listResources(ctx, a, c, args[0], *prefix)
			})
		}
		if err := cli.RejectFlags(cmd, "filters a list and cannot be used with a NAME", "prefix"); err != nil {
			return err
		}
		return a.ShowStored(cmd, *watch, watchedKind(args[0]), args[1], true, func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			return getResource(ctx, a, c, args[0], args[1], *revision)
		})
	}
	return cmd
}

// watchedKind gives the kind of the events about records of a kind.
func watchedKind(said string) pb.Kind {
	kind, _ := registry.ResourceKind(said)
	return registry.KindOf(kind).Watch.Kind
}

func getResource(ctx context.Context, a *cli.App, c *cli.Client, kind, name string, revision uint64) (*pb.ReadHeader, error) {
	r, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Revision: revision, Read: c.Read,
	})
	if err != nil {
		return nil, err
	}
	warnOverridden(a, r.GetResource())
	if a.Flags.Output != cli.OutputTable {
		return r.GetHeader(), a.Print(r.GetResource(), nil)
	}
	kind, m, _, _ := Unwrap(r.GetResource())
	text, err := document.Describe(kind, m)
	if err != nil {
		return nil, err
	}
	return r.GetHeader(), a.PrintText(text)
}

func listResources(ctx context.Context, a *cli.App, c *cli.Client, kind, prefix string) (header *pb.ReadHeader, err error) {
	all, err := cli.Pages(func(token string) ([]*pb.Resource, string, error) {
		r, err := c.Resources.ListResources(ctx, &pb.ListResourcesRequest{
			Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Prefix: prefix, Read: c.Read, PageSize: cli.PageSize, PageToken: token,
		})
		header = r.GetHeader()
		return r.GetResources(), r.GetNextPageToken(), err
	})
	if err != nil {
		return nil, err
	}
	warnOverridden(a, all...)
	if len(all) == 0 && prefix != "" {
		a.Remark("warning: no %s starts with %q", cli.KindName(kind), prefix)
	}
	if cli.KindName(kind) == "service" && a.Flags.Output == cli.OutputTable {
		noteUndefined(ctx, a, c, prefix)
	}
	return header, cli.PrintList(a, all, func(t *cli.Table) {
		t.Header = []string{"NAME", "REVISION", "VERSION", "TIME", "AUTHOR", "MESSAGE"}
		t.Header = slices.Insert(t.Header, 1, kindHeaders[cli.KindName(kind)]...)
		for _, r := range all {
			t.Add(slices.Insert(resourceRow(r), 1, kindCells(r)...)...)
		}
	})
}

func resourcePutCommand(a *cli.App, previewer Previewer) *cobra.Command {
	cmd := &cobra.Command{
		Use: "put KIND NAME -f FILE", Short: "Create or replace one resource from a YAML or JSON file",
		Long: `Create or replace one resource from its fields in YAML or JSON, in the format that ` + "`get KIND NAME`" + ` prints. The file can
also contain the kind and name if they match the arguments. Use ` + "`apply`" + ` to write multiple resources.` + kindHelp(),
		Example: "  supercluster get route shop > shop.yaml\n  supercluster put route shop -f shop.yaml -m 'new host'\n" +
			"  echo 'protocol: grpc' | supercluster put service web -f -",
		Args: cli.Args(2, 2),
	}
	file := cmd.Flags().StringP("file", "f", "", "file that contains the fields, or - for standard input")
	create := cmd.Flags().Bool("create", false, "fail if the resource exists")
	expect, message, force := cli.RevisionFlag(cmd), cli.MessageFlag(cmd), cli.ForceFlag(cmd)
	g := previewer.guard(a, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *file == "" {
			return fault.Field("--file", "is required").WithHint("use -f FILE, or -f - for standard input")
		}
		data, err := a.ReadFile(*file)
		if err != nil {
			return err
		}
		var in *pb.Resource
		parse := func(_ context.Context, c *cli.Client) (err error) {
			if in, err = resourceOf(c, *file, data, args[0], args[1]); err != nil {
				return err
			}
			g.put(in.GetPlacement(), *force)
			if ref, err := registry.ResourceRef(in); err == nil {
				return checkFilePlace(cmd, ref.Tenant, ref.Namespace)
			}
			return nil
		}
		return g.run(cmd, args[0], parse, func(ctx context.Context, c *cli.Client) error {
			if in == nil {
				if err := parse(ctx, c); err != nil {
					return err
				}
			}
			kind, m, _, _ := Unwrap(in)
			if err := checkPutOmission(ctx, c, kind, m); err != nil {
				return err
			}
			options, err := c.WriteOptions(ctx, *message)
			if err != nil {
				return err
			}
			r, err := c.Resources.PutResource(ctx, &pb.PutResourceRequest{Resource: in, ExpectRevision: *expect, CreateOnly: *create, Options: options, Force: *force})
			if err != nil {
				return err
			}
			if a.Flags.Output == cli.OutputTable {
				a.Warn(cli.KindName(args[0]), args[1], r.GetWarnings())
			}
			if kind := cli.KindName(args[0]); r.GetRollingOut() {
				return a.Print(r, func(t *cli.Table) { t.Note("%s %s %s", kind, args[1], rollingOut(kind, args[1])) })
			}
			return a.Print(r, func(t *cli.Table) {
				t.Note("%s %s: revision %s", cli.KindName(args[0]), args[1], cli.WrittenAt(r.GetHeader()))
			})
		})
	}
	return cmd
}

// resourceOf reads the fields of one resource.
func resourceOf(c *cli.Client, file string, data []byte, kindName, name string) (*pb.Resource, error) {
	kind, err := registry.ResourceKind(kindName)
	if err != nil {
		return nil, err
	}
	docs, err := document.Parse(file, data)
	if err != nil {
		return nil, err
	}
	if len(docs) != 1 {
		return nil, fault.New(fault.Invalid, "%s contains %d documents: `put` accepts only one; use `apply` for multiple documents", file, len(docs))
	}
	r, warnings, err := docs[0].Resource(kind, name, scopeOf(c))
	for _, warning := range warnings {
		c.Remark("warning: %s %s: %s", kind.Name(), name, warning)
	}
	return r, err
}

func resourceDeleteCommand(a *cli.App, previewer Previewer) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete KIND NAME", Short: "Delete a resource and keep its history",
		Long: "Delete a resource. Its history is kept, so `rollback` can restore it. A secret stays listed, and its versions are\n" +
			"unreadable until `secret undelete` restores them. Only `secret destroy` removes them. The histories in a tenant\n" +
			"or namespace are destroyed with it, so the command asks first." + kindHelp(),
		Example: "  supercluster delete route shop -m 'moved to edge'", Args: cli.Args(2, 2),
	}
	expect, message, force := cli.RevisionFlag(cmd), cli.MessageFlag(cmd), cli.ForceFlag(cmd)
	g := previewer.guard(a, cmd)
	if yes := cmd.Flag("yes"); yes != nil {
		yes.Usage = "do not ask for confirmation (placements, tenants and namespaces)"
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change := func(ctx context.Context, c *cli.Client) error {
			options, err := c.WriteOptions(ctx, *message)
			if err != nil {
				return err
			}
			req := &pb.DeleteResourceRequest{
				Kind: args[0], Tenant: c.Tenant, Namespace: c.Namespace, Name: args[1], ExpectRevision: *expect, Options: options, Force: *force,
			}
			if cli.KindName(args[0]) == "secret" {
				return deleteSecret(ctx, a, c, req)
			}
			r, err := c.Resources.DeleteResource(ctx, req)
			if err != nil && cli.KindName(args[0]) == "route" {
				return DeleteLeftBackends(ctx, a, c, args[1], *message, err)
			} else if err != nil {
				return err
			}
			a.Warn(cli.KindName(args[0]), args[1], r.GetWarnings())
			err = a.Print(r, func(t *cli.Table) {
				t.Note("%s %s deleted, revision %s", cli.KindName(args[0]), args[1], cli.WrittenAt(r.GetHeader()))
			})
			if err != nil || cli.KindName(args[0]) != "route" {
				return err
			}
			return DeleteBackends(ctx, a, c, args[1], *message)
		}
		if err := ConfirmScopeDeletion(a, cmd, cli.KindName(args[0]), args[1]); err != nil {
			return err
		}
		return g.run(cmd, args[0], g.deletion(args[1], *force), change)
	}
	return cmd
}
