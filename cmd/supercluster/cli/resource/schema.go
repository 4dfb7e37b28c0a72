package resource

import (
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/format"
)

// SchemaCommand returns the `schema` command.
func SchemaCommand(a *cli.App) *cobra.Command {
	return cli.Group("schema", "Validate config entries against JSON Schemas",
		"  supercluster put schema limits -f schema.yaml\n  supercluster schema check limits", schemaCheckCommand(a))
}

func schemaCheckCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "check NAME [-f FILE]", Short: "List the config entries that violate an existing or proposed schema",
		Long: `List the config entries that violate a schema. With --file, check the schema that ` + "`put schema NAME -f FILE`" + ` would
write, without writing it. Entries that existed before a schema are left unchanged; only their next write must satisfy it.`,
		Example: "  supercluster schema check limits\n  supercluster schema check limits -f schema.yaml", Args: cli.Args(1, 1),
	}
	file := cmd.Flags().StringP("file", "f", "", "file that contains the fields of a schema, or - for standard input")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var data []byte
		if *file != "" {
			var err error
			if data, err = a.ReadFile(*file); err != nil {
				return err
			}
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			s, err := loadSchema(ctx, c, args[0], *file, data)
			if err != nil {
				return err
			}
			return checkSchema(ctx, a, c, s)
		})
	}
	return cmd
}

// loadSchema reads a schema from a file, or from the server if file is empty.
func loadSchema(ctx context.Context, c *cli.Client, name, file string, data []byte) (*pb.Schema, error) {
	if file == "" {
		r, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{Kind: "schema", Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Read: c.Read})
		return r.GetResource().GetSchema(), err
	}
	r, err := resourceOf(c, file, data, "schema", name)
	if err != nil {
		return nil, err
	}
	return r.GetSchema(), registry.CheckWrite(r.GetSchema())
}

func checkSchema(ctx context.Context, a *cli.App, c *cli.Client, s *pb.Schema) error {
	all, _, err := cli.ListAll(ctx, c.Configs.ListConfigs, &pb.ListConfigsRequest{
		Tenant: c.Tenant, Namespace: c.Namespace, Prefix: s.GetPrefix(), Read: c.Read, PageSize: cli.PageSize, IgnoreOverrides: true,
	}, (*pb.ListConfigsResponse).GetConfigs)
	if err != nil {
		return err
	}
	type broken struct {
		Name    string `json:"name"`
		Problem string `json:"problem"`
	}
	found, t := []broken{}, &cli.Table{Header: []string{"NAME", "PROBLEM"}}
	for _, entry := range all {
		if err := format.Validate(s, entry.GetFormat(), entry.GetValue()); err != nil {
			found = append(found, broken{entry.GetName(), err.Error()})
			t.Add(entry.GetName(), err.Error())
		}
	}
	if len(found) == 0 {
		t = &cli.Table{}
		t.Note("all %d entries satisfy the schema", len(all))
	}
	if err := a.PrintPlain(found, t); err != nil || len(found) == 0 {
		return err
	}
	return fault.New(fault.Invalid, "%d of %d entries violate schema %q", len(found), len(all), s.GetName())
}
