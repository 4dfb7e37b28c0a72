package secrets

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// write runs the only write of a command.
func write(a *cli.App, cmd *cobra.Command, message string, fn func(context.Context, *cli.Client, *pb.WriteOptions) error) error {
	return a.CallToWrite(cmd, message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
		return namingFlag(fn(ctx, c, options))
	})
}

func rollbackCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rollback NAME [VERSION]", Short: "Write the value of an earlier version as a new version",
		Example: "  supercluster secret rollback db/main\n  supercluster secret rollback db/main 3 -m 'the new password was not installed'",
		Args:    cli.Args(1, 2), ValidArgsFunction: completeName(a),
	}
	versions := versionFlag(cmd, "version to restore; the same as VERSION (default the version before the current one)")
	ifVersion, message := ifVersionFlag(cmd), cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 && versions.Set(args[1]) != nil {
			return fault.Field("VERSION", "must be a version number, starting at 1")
		}
		version, err := versions.single()
		if err != nil {
			return err
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			r, err := pb.NewSecretServiceClient(c.Writes).RollbackSecret(ctx, &pb.RollbackSecretRequest{
				Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0], Version: version, ExpectVersion: ifVersion(), Options: options,
			})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) {
				if !r.GetHeader().GetDuplicate() {
					t.Note("%s: rolled back to version %d as version %d%s", args[0], r.GetFromVersion(), r.GetSecret().GetStatus().GetVersion(), rollbackExpiry(r))
				}
			})
		})
	}
	return cmd
}

// rollbackExpiry describes the expiry of the version that a rollback has written.
func rollbackExpiry(r *pb.RollbackSecretResponse) string {
	from, expires := secretspec.Version(r.GetSecret(), r.GetFromVersion()), secretspec.Version(r.GetSecret(), 0).GetExpires()
	switch {
	case expires != nil:
		return ", expires " + cli.TimeText(expires)
	case from.GetExpires().AsTime().After(time.Now()):
		return ", which does not expire, because the secret no longer has a ttl"
	case from.GetExpires() != nil:
		return fmt.Sprintf(", which does not expire, although version %d expired at %s", from.GetVersion(), cli.TimeText(from.GetExpires()))
	case from == nil: // the rollback has removed it
		return ", which does not expire"
	}
	return ""
}

func deleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Make the current version of a secret unreadable until it is undeleted",
		Example: "  supercluster secret delete db/main\n  supercluster secret delete db/main --version 1,2", Args: cli.Args(1, 1), ValidArgsFunction: completeName(a),
	}
	versions := versionFlag(cmd, "comma-separated versions to delete (default the current version)")
	ifVersion, message := ifVersionFlag(cmd), cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return deleteVersions(a, cmd, *message, &pb.DeleteSecretVersionsRequest{Name: args[0], Versions: *versions, ExpectVersion: ifVersion()})
	}
	return cmd
}

func deleteVersions(a *cli.App, cmd *cobra.Command, message string, request *pb.DeleteSecretVersionsRequest) error {
	return write(a, cmd, message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
		request.Tenant, request.Namespace, request.Options = c.Tenant, c.Namespace, options
		r, err := pb.NewSecretServiceClient(c.Writes).DeleteSecretVersions(ctx, request)
		if err != nil {
			return err
		}
		done := "destroyed"
		if !request.GetDestroy() {
			done = "deleted" + undoText(c, request, r.GetSecret())
		}
		return a.Print(r, func(t *cli.Table) {
			t.Note("%s: %s %s", request.GetName(), versionsText(request.GetVersions(), r.GetSecret()), done)
		})
	})
}

// undoText names the command that restores the versions of a request. m is the secret after their deletion.
func undoText(c *cli.Client, request *pb.DeleteSecretVersionsRequest, m *pb.Secret) string {
	selected := request.GetVersions()
	if len(selected) == 0 {
		selected = []uint64{m.GetStatus().GetVersion()}
	}
	deleted := slices.DeleteFunc(secretspec.LastDeleted(m), func(n uint64) bool { return !slices.Contains(selected, n) })
	if len(deleted) == 0 {
		return " already"
	}
	return "; `" + c.UndeleteCommand(request.GetName(), deleted) + "` reverses this"
}

// versionsText names the versions that a command selected.
func versionsText(versions versionList, m *pb.Secret) string {
	if len(versions) > 1 {
		return "versions " + versions.String()
	}
	return "version " + cmp.Or(versions.String(), fmt.Sprint(m.GetStatus().GetVersion()))
}

func undeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "undelete NAME", Short: "Make a deleted or expired version readable again",
		Example: "  supercluster secret undelete db/main\n  supercluster secret undelete db/main --version 2", Args: cli.Args(1, 1), ValidArgsFunction: completeName(a),
	}
	versions := versionFlag(cmd, "comma-separated versions to restore (default the current version and those deleted with it)")
	message := cli.MessageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			before, err := c.StoredSecret(ctx, args[0], 0)
			if err != nil && !fault.Is(err, fault.Denied) && !fault.Is(err, fault.NotFound) {
				return err
			}
			r, err := pb.NewSecretServiceClient(c.Writes).UndeleteSecretVersions(ctx, &pb.UndeleteSecretVersionsRequest{
				Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0], Versions: *versions, Options: options,
			})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) {
				if !r.GetHeader().GetDuplicate() {
					noteUndelete(t, c, *versions, withExpiry(before), r.GetSecret())
				}
			})
		})
	}
	return cmd
}

// noteUndelete lists the versions that became readable, and those that did not. before is nil if the caller may not read the secret.
func noteUndelete(t *cli.Table, c *cli.Client, named versionList, before, after *pb.Secret) {
	name, restored := after.GetName(), named
	if len(named) == 0 {
		restored = append(secretspec.DeletedWithCurrent(before), after.GetStatus().GetVersion())
	}
	restored = slices.DeleteFunc(slices.Compact(slices.Clone(restored)), func(n uint64) bool {
		return secretspec.Version(before, n).GetState() == secretspec.Active || secretspec.Version(after, n).GetState() != secretspec.Active
	})
	switch {
	case len(restored) == 0:
		t.Note("%s: %s already readable", name, versionsText(named, after))
	case before == nil && len(named) == 0:
		t.Note("%s: %s restored, and any that were deleted with it", name, versionsText(restored, after))
	default:
		t.Note("%s: %s restored", name, versionsText(restored, after))
	}
	if left := secretspec.InState(after, secretspec.Deleted); len(left) > 0 {
		t.Note("other versions are still deleted; `%s` restores them", c.UndeleteCommand(name, left))
	}
}

func destroyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "destroy NAME", Short: "Permanently remove a secret with all its versions, or only those of --version",
		Long: `Permanently remove a secret with its settings and all its versions, or only the values of the versions in --version.
This cannot be undone; ` + "`supercluster secret delete`" + ` can. Backups that were made earlier still contain the encrypted values.`,
		Example: "  supercluster secret destroy db/main --version 1,2\n  supercluster secret destroy db/old --yes",
		Args:    cli.Args(1, 1), ValidArgsFunction: completeName(a),
	}
	versions := versionFlag(cmd, "comma-separated versions to destroy (default the whole secret)")
	ifVersion, message := ifVersionFlag(cmd), cli.MessageFlag(cmd)
	cli.YesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		what := "all versions"
		if len(*versions) > 0 {
			what = versionsText(*versions, nil)
		}
		if err := a.ConfirmDestruction(cmd, fmt.Sprintf("destroy %s of secret %q", what, args[0])); err != nil {
			return err
		}
		if len(*versions) > 0 {
			return deleteVersions(a, cmd, *message, &pb.DeleteSecretVersionsRequest{Name: args[0], Versions: *versions, Destroy: true, ExpectVersion: ifVersion()})
		}
		return write(a, cmd, *message, func(ctx context.Context, c *cli.Client, options *pb.WriteOptions) error {
			request := &pb.DeleteResourceRequest{
				Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0], Options: options, Destroy: true,
			}
			r, err := destroyAt(ctx, c, request, ifVersion())
			if err != nil {
				return err
			}
			a.Warn(kind, args[0], r.GetWarnings())
			return a.Print(r, func(t *cli.Table) { t.Note("%s destroyed with all its versions", args[0]) })
		})
	}
	return cmd
}

// destroyAt sends a request that destroys a secret, with a condition on its version unless that is nil.
func destroyAt(ctx context.Context, c *cli.Client, request *pb.DeleteResourceRequest, version *uint64) (*pb.DeleteResourceResponse, error) {
	revision, err := revisionAt(ctx, c, request.GetName(), version)
	if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Conflict) {
		return c.RepeatDeletion(ctx, request, err)
	}
	if err != nil {
		return nil, err
	}
	request.ExpectRevision = revision
	return c.Resources.DeleteResource(ctx, request)
}

// revisionAt converts a condition on the version of a secret to one on its revision. It returns 0 if
// there is no condition.
func revisionAt(ctx context.Context, c *cli.Client, name string, version *uint64) (uint64, error) {
	if version == nil {
		return 0, nil
	}
	m, _, err := readMetadata(ctx, c, name)
	if current := m.GetStatus().GetVersion(); err == nil && current != *version {
		err = fault.New(fault.Conflict, "secret %q is at version %d, expected %d", name, current, *version)
	}
	return m.GetMeta().GetModifyRevision(), err
}
