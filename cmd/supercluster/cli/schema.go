package cli

import (
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/registry"
)

func (a *App) schemaCommand() *cobra.Command {
	return group("schema", "Validate config entries against JSON Schemas",
		"  supercluster put schema limits -f schema.yaml\n  supercluster schema check limits", a.schemaCheckCommand())
}

func (a *App) schemaCheckCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "check NAME [-f FILE]", Short: "List the config entries that violate an existing or proposed schema",
		Long: `List the config entries that violate a schema. With --file, check the schema that ` + "`put schema NAME -f FILE`" + ` would
write, without writing it. Entries that existed before a schema are left unchanged; only their next write must satisfy it.`,
		Example: "  supercluster schema check limits\n  supercluster schema check limits -f schema.yaml", Args: args(1, 1),
	}
	file := cmd.Flags().StringP("file", "f", "", "file that contains the fields of a schema, or - for standard input")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var data []byte
		if *file != "" {
			var err error
			if data, err = a.read(*file); err != nil {
				return err
			}
		}
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			s, err := c.schema(ctx, args[0], *file, data)
			if err != nil {
				return err
			}
			return a.checkSchema(ctx, c, s)
		})
	}
	return cmd
}

// schema gives a schema that a file has, or the server.
func (c *Client) schema(ctx context.Context, name, file string, data []byte) (*pb.Schema, error) {
	if file == "" {
		r, err := c.resources.GetResource(ctx, &pb.GetResourceRequest{Kind: "schema", Tenant: c.tenant, Namespace: c.namespace, Name: name, Read: c.read})
		return r.GetResource().GetSchema(), err
	}
	r, err := resourceOf(c, file, data, "schema", name)
	if err != nil {
		return nil, err
	}
	return r.GetSchema(), registry.CheckWrite(r.GetSchema())
}

func (a *App) checkSchema(ctx context.Context, c *Client, s *pb.Schema) error {
	all, err := pages(func(token string) ([]*pb.Config, string, error) {
		r, err := c.configs.ListConfigs(ctx, &pb.ListConfigsRequest{
			Tenant: c.tenant, Namespace: c.namespace, Prefix: s.GetPrefix(), Read: c.read, PageSize: pageSize, PageToken: token,
		})
		return r.GetConfigs(), r.GetNextPageToken(), err
	})
	if err != nil {
		return err
	}
	type broken struct {
		Name    string `json:"name"`
		Problem string `json:"problem"`
	}
	found, t := []broken{}, &table{header: []string{"NAME", "PROBLEM"}}
	for _, entry := range all {
		if err := registry.Breaks(s, entry.GetFormat(), entry.GetValue()); err != nil {
			found = append(found, broken{entry.GetName(), err.Error()})
			t.add(entry.GetName(), err.Error())
		}
	}
	if len(found) == 0 {
		t = &table{}
		t.note("all %d entries satisfy the schema", len(all))
	}
	if err := a.printPlain(found, t); err != nil || len(found) == 0 {
		return err
	}
	return fault.New(fault.Invalid, "%d of %d entries violate schema %q", len(found), len(all), s.GetName())
}
