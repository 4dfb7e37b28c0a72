package secrets

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/secrets/keyring"
)

func keysCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "Show the versions of the encryption keys, and which nodes are sealed",
		Long: `Show the version of the tenant's key. A caller who can list the secrets of the whole region also sees the master key and
the state of each node that responds. No key is revealed.`,
		Example: "  supercluster secret keys\n  supercluster secret keys -t acme -o json",
		Args:    cli.Args(0, 0),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		ring, err := pb.NewKeyRingServiceClient(c.Conn).GetKeyRing(ctx, &pb.GetKeyRingRequest{Tenant: c.Tenant})
		if err != nil {
			return err
		}
		return a.Print(ring, func(t *cli.Table) { showKeys(t, cmp.Or(c.Tenant, registry.DefaultTenant), ring) })
	})
}

func showKeys(t *cli.Table, tenant string, ring *pb.GetKeyRingResponse) {
	t.Header = []string{"KEY", "VERSION", "CREATED", "ENCRYPTED BY", "STATE"}
	add := func(name, by string, k *pb.KeyStatus) {
		switch {
		case k == nil:
			t.Add(name, "-", "-", "-", "not created yet")
		case k.GetRekeying():
			t.Add(name, fmt.Sprint(k.GetVersion()), cli.TimeText(k.GetCreated()), by, "rekey unfinished")
		default:
			t.Add(name, fmt.Sprint(k.GetVersion()), cli.TimeText(k.GetCreated()), by, "current")
		}
	}
	if len(ring.GetNodes()) > 0 {
		add("master", ring.GetMasterKey().GetWrappedBy(), ring.GetMasterKey())
	}
	add("tenant "+tenant, "master", ring.GetTenantKey())
	for _, n := range ring.GetNodes() {
		switch {
		case n.GetSealed():
			t.Note("%s: %s", n.GetNode(), strings.TrimPrefix(n.GetReason(), "node "+n.GetNode()+" is "))
		case n.GetWarning() != "":
			t.Note("%s: unsealed; %s%s", n.GetNode(), keyring.WarningPrefix, n.GetWarning())
		default:
			t.Note("%s: unsealed, configured with %s", n.GetNode(), n.GetWrapper())
		}
	}
}

// rekeyPatience is how long rekey retries while the region does not respond, unless --timeout is longer.
const rekeyPatience = 30 * time.Second

func rekeyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rekey",
		Short: "Rotate the encryption key of a tenant, or the master key",
		Long: `Create a new key for the tenant and encrypt every stored version of its secrets with it. Values and version numbers do not
change, and secrets can be read and written throughout.

With --master, create a new master key, encrypted by the configured secrets.key or KMS, and encrypt the keys of all tenants,
certificates and webhook secrets again. Every node must be able to decrypt the new key. This also replaces the key with
which the region receives secrets, and completes a change of the key file or the KMS; see docs/operations/secret-keys.md.
It fails if a node is down, or if a region that sends secrets to this one does not confirm the new key, unless --force is given.

The command waits until the rotation is finished; --timeout applies to each step. If it is interrupted, run it again: it
continues the same rotation.`,
		Example: "  supercluster secret rekey\n  supercluster secret rekey -t acme\n  supercluster secret rekey --master",
		Args:    cli.Args(0, 0),
	}
	master := cmd.Flags().Bool("master", false, "rotate the master key of the region")
	force := cmd.Flags().Bool("force", false, "with --master, proceed although a node is down or a region has not confirmed the new key")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *force && !*master {
			return fault.Field("--force", "requires --master")
		}
		if *master {
			if err := cli.RejectFlags(cmd, "cannot be combined with --master, which applies to the whole region", "tenant"); err != nil {
				return err
			}
		}
		return a.Connect(func(c *cli.Client) error {
			req, subject := &pb.RekeyRequest{Master: true, Force: *force}, "the master key"
			if !*master {
				req, subject = &pb.RekeyRequest{Tenant: c.Tenant}, "the key of tenant "+cmp.Or(c.Tenant, registry.DefaultTenant)
			}
			result, err := rekey(cmd.Context(), a, c, req, subject)
			if err != nil {
				return err
			}
			return a.Print(result, func(t *cli.Table) {
				t.Note("rotated %s to version %d; %s re-encrypted", subject, result.GetTarget(), cli.CountText(result.GetDone(), "item"))
			})
		})
	}
	return cmd
}

// rekey repeats a request until the rotation is finished, and returns the sum of the responses.
func rekey(ctx context.Context, a *cli.App, c *cli.Client, req *pb.RekeyRequest, subject string) (*pb.RekeyResponse, error) {
	result, progress, outage := &pb.RekeyResponse{}, a.NewProgress(), a.NewOutage(c)
	defer progress.Clear()
	for end := time.Now().Add(a.Flags.Timeout); !result.GetFinished(); {
		limited, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
		resp, err := pb.NewKeyRingServiceClient(c.Conn).Rekey(limited, req)
		cancel()
		progress.Clear()
		if outage.Retry(ctx, err, end) {
			continue
		}
		if err != nil {
			if req.GetTarget() != 0 || fault.Is(err, fault.OutcomeUnknown) {
				a.Remark("the rotation may be unfinished; all secrets remain readable, and the same command continues it")
			}
			return nil, err
		}
		outage.Reset()
		end = time.Now().Add(max(rekeyPatience, a.Flags.Timeout))
		if resp.GetResumed() {
			result.Resumed = true
			a.Remark("resuming the unfinished rotation of %s", subject)
		}
		for _, w := range resp.GetWarnings() {
			if !slices.Contains(result.GetWarnings(), w) {
				result.Warnings = append(result.Warnings, w)
				a.Remark("warning: %s", w)
			}
		}
		req.Target, req.Cursor = resp.GetTarget(), resp.GetCursor()
		result.Target, result.Done, result.Total, result.Finished = resp.GetTarget(), resp.GetDone(), resp.GetTotal(), resp.GetFinished()
		progress.Show("rotating %s to version %d: %d of %d", subject, result.GetTarget(), result.GetDone(), result.GetTotal())
	}
	return result, nil
}
