package secrets

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

func getCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "get NAME", Short: "Show the metadata of a secret, or its values with --field or --reveal",
		Long: `Show the metadata of a secret. --field and --reveal show values, require the verb reveal, and are audited.

--field prints the exact bytes of one field, without adding a newline. On a terminal, control characters are escaped.
A version that is deleted, expired or destroyed exits with code 4.`,
		Example: `  supercluster secret get db/main
  supercluster secret get db/main --field password
  supercluster secret get db/main --reveal --version 3 -o json`,
		Args: cli.Args(1, 1), ValidArgsFunction: completeName(a),
	}
	name := cmd.Flags().String("field", "", "print the value of this field; it cannot be empty")
	all := cmd.Flags().Bool("reveal", false, "print the values of all fields")
	previous := cmd.Flags().Bool("previous", false, "read the version that the last rotation replaced, during its overlap period")
	versions, watch := versionFlag(cmd, "version to read (default the current version)"), cli.WatchFlag(cmd)
	_ = cmd.RegisterFlagCompletionFunc("field", completeField(a)) // the flag exists
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		version, err := versions.single()
		switch {
		case err != nil:
			return err
		case *previous && version != 0:
			return fault.Field("--previous", "cannot be combined with --version")
		case *watch && (*all || *name != ""):
			return fault.Field("--watch", "shows only metadata").WithHint("to follow a value, use `supercluster run --secret` or `supercluster agent`")
		}
		return a.ShowOne(cmd, *watch, pb.Kind_KIND_SECRET, args[0], func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			if !*all && *name == "" {
				return showMetadata(ctx, a, c, args[0], version, *previous)
			}
			r, err := pb.NewSecretServiceClient(c.Conn).RevealSecret(ctx, &pb.RevealSecretRequest{
				Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0], Version: version, Previous: *previous, Read: c.Read,
			})
			if err != nil {
				return nil, err
			}
			if *name != "" {
				return r.GetHeader(), printField(a, args[0], r, *name)
			}
			return r.GetHeader(), printValues(a, r)
		})
	}
	return cmd
}

func printField(a *cli.App, secret string, r *pb.RevealSecretResponse, name string) error {
	data, ok := secretspec.Field(r.GetValue(), name)
	names := secretspec.FieldNames(r.GetValue())
	if !ok {
		return fault.New(fault.NotFound, "version %d of secret %q has no such field", r.GetVersion().GetVersion(), secret).
			WithHint("its fields are: %s", cli.OrDash(strings.Join(names, ", ")))
	}
	if a.Flags.Output != cli.OutputTable {
		for _, other := range names {
			if other != name {
				secretspec.RemoveField(r.GetValue(), other)
			}
		}
		return printValues(a, r)
	}
	if a.OutputIsTerminal() && !bytes.HasSuffix(data, []byte("\n")) {
		data = append(data, '\n')
	}
	return a.PrintText(data)
}

func printValues(a *cli.App, r *pb.RevealSecretResponse) error {
	if a.Flags.Output != cli.OutputTable {
		return a.Print(r, nil)
	}
	t := &cli.Table{Header: []string{"FIELD", "VALUE"}}
	for _, name := range secretspec.FieldNames(r.GetValue()) {
		text, isText := r.GetValue().GetFields()[name]
		if !isText {
			text = fmt.Sprintf("(binary, %s; use --field)", cli.CountText(len(r.GetValue().GetBinaryFields()[name]), "byte"))
		}
		t.Add(name, text)
	}
	return a.WriteTable(t)
}

// readMetadata returns a secret, with the states that its versions have now.
func readMetadata(ctx context.Context, c *cli.Client, name string) (*pb.Secret, *pb.ReadHeader, error) {
	r, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, Read: c.Read})
	return withExpiry(r.GetResource().GetSecret()), r.GetHeader(), err
}

// withExpiry marks the versions whose expiry the server has not recorded yet.
func withExpiry(m *pb.Secret) *pb.Secret {
	for _, v := range m.GetStatus().GetVersions() {
		v.State = secretspec.State(v, time.Now())
	}
	return m
}

func showMetadata(ctx context.Context, a *cli.App, c *cli.Client, name string, number uint64, previous bool) (*pb.ReadHeader, error) {
	m, header, err := readMetadata(ctx, c, name)
	if err != nil {
		return nil, err
	}
	v := secretspec.Version(m, number)
	if previous {
		v = secretspec.Previous(m, time.Now())
	}
	const hint = "`supercluster secret history` lists the retained versions"
	switch {
	case v == nil && previous:
		return nil, fault.New(fault.NotFound, "secret %q has no previous version whose overlap period still lasts", name)
	case v == nil && number != 0:
		return nil, fault.New(fault.NotFound, "secret %q has no version %d", name, number).WithHint(hint)
	case v != nil && v.GetState() != secretspec.Active:
		return nil, fault.New(fault.NotFound, "version %d of secret %q is %s", v.GetVersion(), name, v.GetState()).
			WithHint("%s, and `supercluster get secret` shows the metadata in any state", hint)
	case previous || number != 0:
		return header, a.Print(v, func(t *cli.Table) { describe(t, m, v) })
	}
	return header, a.Print(m, func(t *cli.Table) { describe(t, m, v) })
}

// describe lists the properties of a secret and one of its versions, which may be nil.
func describe(t *cli.Table, m *pb.Secret, v *pb.SecretVersion) {
	row := func(name, text string) {
		if !slices.Contains([]string{"", "-", "0", "false"}, text) {
			t.Add(name, text)
		}
	}
	status := m.GetStatus()
	t.Add("name", m.GetName())
	row("description", m.GetDescription())
	if v == nil {
		t.Add("version", "none")
	}
	row("version", fmt.Sprint(v.GetVersion()))
	if v.GetVersion() == status.GetVersion() {
		row("fields", strings.Join(status.GetFields(), ", "))
	}
	row("written", cli.TimeText(v.GetCreated()))
	row("author", v.GetAuthor())
	row("message", v.GetMessage())
	row("expires", cli.TimeText(v.GetExpires()))
	row("overlap ends", cli.TimeText(v.GetValidUntil()))
	row("revoked", fmt.Sprint(v.GetRetired()))
	row("labels", cli.MapText(m.GetLabels()))
	row("max versions", fmt.Sprint(m.GetMaxVersions()))
	row("require version", fmt.Sprint(m.GetRequireVersion()))
	row("ttl", cli.AgeText(m.GetTtl()))
	row("home", status.GetHome())
	row("replication problem", status.GetReplicationProblem())
	row("restore problem", status.GetRestoreProblem())
	row("regions", strings.Join(m.GetRegions(), ", "))
	for _, r := range status.GetReplicas() {
		row("error for "+r.GetRegion(), r.GetError())
	}
	if secretspec.Paused(m) {
		row("rotation", "paused until you run `supercluster secret resume "+m.GetName()+"`")
		row("paused settings", rotationText(status.GetPausedRotation()))
	}
	row("set aside from", status.GetSupersededFrom())
	row("rotates every", cli.AgeText(m.GetRotation().GetEvery()))
	row("last rotation", cli.TimeText(status.GetRotation().GetLast()))
	row("next rotation", cli.TimeText(status.GetRotation().GetNext()))
	row("rotation error", status.GetRotation().GetError())
}
