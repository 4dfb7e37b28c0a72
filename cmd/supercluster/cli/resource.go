package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/registry"
)

// The verbs that take every kind that users write: get, put, delete, history, diff and rollback.

// resourceCommands makes them.
func (a *App) resourceCommands() []*cobra.Command {
	return []*cobra.Command{
		a.resourceGetCommand(), a.resourcePutCommand(), a.resourceDeleteCommand(), a.resourceHistoryCommand(), a.resourceDiffCommand(),
		a.resourceRollbackCommand(),
	}
}

func kindHelp() string {
	return "\n\nKIND is one of " + strings.Join(registry.ResourceKinds(), ", ") + "."
}

// calledKind gives the name of a kind that may be said in other ways; a newer server may know more kinds.
func calledKind(said string) string {
	if kind, err := registry.ResourceKind(said); err == nil {
		return kind.Name()
	}
	return said
}

// unwrapped gives the message of a resource, as its kind is called, and what every kind says of itself.
func unwrapped(r *pb.Resource) (kind string, m proto.Message, name string, revision uint64) {
	ref, err := registry.ResourceRef(r)
	if err != nil {
		return "resource", r, "", 0
	}
	wrapped := r.ProtoReflect()
	m = wrapped.Get(wrapped.Descriptor().Fields().ByName(registry.FieldOf(ref.Kind))).Message().Interface()
	return ref.Kind.Name(), m, ref.Name, homeRevision(registry.ResourceRecord(r))
}

// resourceRow is a row of a list: name, revision, version, time, author, message.
func resourceRow(r *pb.Resource) []string {
	_, m, name, revision := unwrapped(r)
	is, _ := m.(interface{ GetMeta() *pb.Meta })
	if is == nil {
		is = &pb.Tenant{} // of a kind that only a newer server knows
	}
	return []string{name, utoa(revision), utoa(is.GetMeta().GetVersion()), timeText(r.GetTime()), orDash(r.GetAuthor()), r.GetMessage()}
}

func (a *App) resourceGetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "get KIND [NAME]", Short: "Print a resource as an `apply` document, or list the resources of a kind",
		Long:    "Print a resource as an `apply` document, or list the resources of a kind. With -o json or yaml, print the server's\nfull response." + kindHelp(),
		Example: "  supercluster get route\n  supercluster get route shop > shop.yaml\n  supercluster get service web --revision 12\n  supercluster get placement --watch", Args: args(0, 2),
	}
	revision := cmd.Flags().Uint64("revision", 0, "with NAME, read at this revision; 0 is the latest")
	prefix := cmd.Flags().String("prefix", "", "list only names with this prefix")
	watch := watchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return fault.Field("KIND", "is required").WithHint("use one of %s", strings.Join(registry.ResourceKinds(), ", "))
		}
		if len(args) == 1 {
			if err := rejectFlags(cmd, "requires a NAME: lists always show the latest revision", "revision"); err != nil {
				return err
			}
			return a.show(cmd, *watch, watchedKind(args[0]), *prefix, func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
				return a.listResources(ctx, c, args[0], *prefix)
			})
		}
		if err := rejectFlags(cmd, "filters a list and cannot be used with a NAME", "prefix"); err != nil {
			return err
		}
		return a.show(cmd, *watch, watchedKind(args[0]), args[1], func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
			return a.getResource(ctx, c, args[0], args[1], *revision)
		})
	}
	return cmd
}

// watchedKind gives the kind of the events about records of a kind.
func watchedKind(said string) pb.Kind {
	kind, _ := registry.ResourceKind(said)
	return registry.KindOf(kind).Watch.Kind
}

func (a *App) getResource(ctx context.Context, c *Client, kind, name string, revision uint64) (*pb.ReadHeader, error) {
	r, err := c.resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: kind, Tenant: c.tenant, Namespace: c.namespace, Name: name, Revision: revision, Read: c.read,
	})
	if err != nil {
		return nil, err
	}
	if a.flags.output != outputTable {
		return r.GetHeader(), a.print(r.GetResource(), nil)
	}
	kind, m, _, _ := unwrapped(r.GetResource())
	text, err := described(kind, m)
	if err != nil {
		return nil, err
	}
	return r.GetHeader(), a.printText(text)
}

func (a *App) listResources(ctx context.Context, c *Client, kind, prefix string) (header *pb.ReadHeader, err error) {
	all, err := pages(func(token string) ([]*pb.Resource, string, error) {
		r, err := c.resources.ListResources(ctx, &pb.ListResourcesRequest{
			Kind: kind, Tenant: c.tenant, Namespace: c.namespace, Prefix: prefix, Read: c.read, PageSize: pageSize, PageToken: token,
		})
		header = r.GetHeader()
		return r.GetResources(), r.GetNextPageToken(), err
	})
	if err != nil {
		return nil, err
	}
	if len(all) == 0 && prefix != "" {
		a.remark("warning: no %s starts with %q", calledKind(kind), prefix)
	}
	return header, printList(a, all, func(t *table) {
		t.header = []string{"NAME", "REVISION", "VERSION", "TIME", "AUTHOR", "MESSAGE"}
		for _, r := range all {
			t.add(resourceRow(r)...)
		}
	})
}

func (a *App) resourcePutCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "put KIND NAME -f FILE", Short: "Create or replace one resource from a YAML or JSON file",
		Long: `Create or replace one resource from its fields in YAML or JSON, in the format that ` + "`get KIND NAME`" + ` prints. The file can
also contain the kind and name if they match the arguments. Use ` + "`apply`" + ` to write multiple resources.` + kindHelp(),
		Example: "  supercluster get route shop > shop.yaml\n  supercluster put route shop -f shop.yaml -m 'new host'\n" +
			"  echo 'protocol: grpc' | supercluster put service web -f -",
		Args: args(2, 2),
	}
	file := cmd.Flags().StringP("file", "f", "", "file that contains the fields, or - for standard input")
	create := cmd.Flags().Bool("create", false, "fail if the resource exists")
	expect, message, force := revisionFlag(cmd), messageFlag(cmd), forceFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *file == "" {
			return fault.Field("--file", "is required").WithHint("use -f FILE, or -f - for standard input")
		}
		data, err := a.read(*file)
		if err != nil {
			return err
		}
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			in, err := resourceOf(c, *file, data, args[0], args[1])
			if err != nil {
				return err
			}
			if ref, err := registry.ResourceRef(in); err == nil {
				if err := checkFilePlace(cmd, ref.Tenant, ref.Namespace); err != nil {
					return err
				}
			}
			options, err := c.write(ctx, *message)
			if err != nil {
				return err
			}
			r, err := c.resources.PutResource(ctx, &pb.PutResourceRequest{Resource: in, ExpectRevision: *expect, CreateOnly: *create, Options: options, Force: *force})
			if err != nil {
				return err
			}
			if a.flags.output == outputTable {
				a.warn(calledKind(args[0]), args[1], r.GetWarnings())
			}
			if kind := calledKind(args[0]); r.GetRollingOut() {
				return a.print(r, func(t *table) { t.note("%s %s %s", kind, args[1], rollingOut(kind, args[1])) })
			}
			return a.print(r, func(t *table) { t.note("%s %s: revision %s", calledKind(args[0]), args[1], writtenAt(r.GetHeader())) })
		})
	}
	return cmd
}

// resourceOf reads the fields of one resource.
func resourceOf(c *Client, file string, data []byte, kindName, name string) (*pb.Resource, error) {
	kind, err := registry.ResourceKind(kindName)
	if err != nil {
		return nil, err
	}
	docs, err := parseDocuments(file, data)
	if err != nil {
		return nil, err
	}
	if len(docs) != 1 {
		return nil, fault.New(fault.Invalid, "%s contains %d documents: `put` accepts only one; use `apply` for multiple documents", file, len(docs))
	}
	r := &pb.Resource{}
	m := r.ProtoReflect()
	value := m.Mutable(m.Descriptor().Fields().ByName(registry.FieldOf(kind))).Message()
	if err := docs[0].scalars("kind", "name"); err != nil {
		return nil, err
	}
	if said, at := docs[0].take("kind"); said != "" && !strings.EqualFold(said, kind.Name()) {
		return nil, docs[0].fail(at, "the document's kind is %s, not %s", said, kind.Name())
	}
	if said, at := docs[0].take("name"); said != "" && said != name {
		return nil, docs[0].fail(at, "the document's name is %s, not %s", said, name)
	}
	if err := docs[0].message(value.Interface()); err != nil {
		return nil, err
	}
	field := value.Descriptor().Fields().ByName("name")
	if field == nil { // a placement is called by its prefix
		field, name = value.Descriptor().Fields().ByName("prefix"), strings.TrimPrefix(name, "/")
		if at := child(docs[0].node, "prefix"); at != nil && strings.TrimPrefix(at.Value, "/") != name {
			return nil, docs[0].fail(at, "the document's prefix is %q, not %q", at.Value, name)
		}
	}
	for _, warning := range docs[0].ignored(value.Interface()) {
		c.remark("warning: %s %s: %s", kind.Name(), name, warning)
	}
	value.Set(field, protoreflect.ValueOfString(name))
	c.place(value.Interface())
	return r, nil
}

func (a *App) resourceDeleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete KIND NAME", Short: "Delete a resource and keep its history", Long: "Delete a resource. Its history is kept, so `rollback` can restore it." + kindHelp(),
		Example: "  supercluster delete route shop -m 'moved to edge'", Args: args(2, 2),
	}
	expect, message, force := revisionFlag(cmd), messageFlag(cmd), forceFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			options, err := c.write(ctx, *message)
			if err != nil {
				return err
			}
			r, err := c.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{
				Kind: args[0], Tenant: c.tenant, Namespace: c.namespace, Name: args[1], ExpectRevision: *expect, Options: options, Force: *force,
			})
			if err != nil {
				return err
			}
			a.warn(calledKind(args[0]), args[1], r.GetWarnings())
			return a.print(r, func(t *table) {
				t.note("%s %s deleted, revision %s", calledKind(args[0]), args[1], writtenAt(r.GetHeader()))
			})
		})
	}
	return cmd
}
