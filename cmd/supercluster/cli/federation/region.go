package federation

import (
	"bytes"
	"cmp"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/secrets/ca"
)

// RegionCommand returns the `region` command.
func RegionCommand(a *cli.App) *cobra.Command {
	return cli.Group("region", "Drain a region, take over a lost one, and manage identities and peers",
		"  supercluster region init --out ./identity --name dc1\n  supercluster region peer list\n"+
			"  supercluster region drain dc1\n  supercluster region adopt dc1",
		regionInitCommand(a), peerCommand(a), costCommand(a), regionRenameCommand(a), regionUnfenceCommand(a),
		regionAdoptCommand(a), regionRetireCommand(a), readinessCommand(a), regionDrainCommand(a), regionUndrainCommand(a), regionDrainsCommand(a))
}

func regionInitCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "init --out DIR", Short: "Create the identity of a region (ID, feed key and CA) without contacting a server",
		Long: `Create the identity of a region and write it to a directory: ` + ca.RegionFile + `, ` + ca.CACertFile + `, and the private keys
` + ca.FeedKeyFile + ` and ` + ca.CAKeyFile + `, which only their owner can read.

Create the identity once, before the first start, and copy the directory to every server of the region over a secure
channel. Backups do not contain the keys, so keep a copy.

Existing files are never overwritten. With --region-id, the command creates a new feed key and CA for an existing region.`,
		Example: `  supercluster region init --out /etc/supercluster/identity --name dc1
  supercluster region init --out ./dc2 --name dc2 --trust-domain mesh.example.org -o json`,
		Args: cli.Args(0, 0),
	}
	out := cmd.Flags().String("out", "", "directory for the files; created if missing")
	name := cmd.Flags().String("name", "", "name of the region (default dc1)")
	domain := cmd.Flags().String("trust-domain", "", "trust domain of the servers' SPIFFE IDs (default "+ca.DefaultTrustDomain+")")
	id := cmd.Flags().String("region-id", "", "ID of an existing region, 32 hex digits; omit it for a new region")
	cmd.RunE = func(*cobra.Command, []string) error {
		if err := a.CheckOutput(); err != nil {
			return err
		}
		if *out == "" {
			return fault.Field("--out", "is required").WithHint("specify a directory for the files")
		}
		options := ca.Options{Name: cmp.Or(*name, "dc1"), TrustDomain: *domain, Now: time.Now()}
		if err := registry.RegionName("--name", options.Name); err != nil {
			return err
		}
		if *id != "" {
			var err error
			if options.RegionID, err = ca.ParseRegion(*id); err != nil {
				return fault.Field("--region-id", "%v", err)
			}
		}
		return initRegion(a, *out, options)
	}
	return cmd
}

// madeRegion is what `region init` prints. No private key is in it.
type madeRegion struct {
	RegionID      string            `json:"region_id"`
	Name          string            `json:"name"`
	TrustDomain   string            `json:"trust_domain"`
	CAFingerprint string            `json:"ca_fingerprint"`
	FeedKey       string            `json:"feed_public_key"`
	Files         map[string]string `json:"files"`
	Configuration map[string]any    `json:"configuration"`
}

func initRegion(a *cli.App, out string, options ca.Options) error {
	dir, err := filepath.Abs(out)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "%s is not a directory", out)
	}
	id, err := ca.Init(dir, options)
	if err != nil {
		return err
	}
	p := ca.In(dir)
	made := madeRegion{
		RegionID: ca.RegionText(id.RegionID), Name: id.Name, TrustDomain: id.TrustDomain, CAFingerprint: id.Fingerprint(), FeedKey: id.Feed.String(),
		Files:         map[string]string{"region": p.Region, "feed-key": p.FeedKey, "ca-key": p.CAKey, "ca-cert": p.CACert},
		Configuration: map[string]any{"region": id.Name, "identity": map[string]string{"dir": dir}},
	}
	lines, err := yaml.Marshal(made.Configuration)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot print the configuration")
	}
	var t cli.Table
	t.Add("region", made.Name+" ("+made.RegionID+")")
	t.Add("trust domain", made.TrustDomain)
	t.Add("CA fingerprint", made.CAFingerprint)
	t.Add("feed public key", made.FeedKey)
	for _, path := range []string{p.Region, p.CACert} {
		t.Add("written", path)
	}
	for _, path := range []string{p.FeedKey, p.CAKey} {
		t.Add("written", path+" (secret: mode 0600, not included in backups)")
	}
	t.Note("\nAdd this to the configuration of every server in the region:\n\n%s", bytes.TrimSpace(lines))
	return a.PrintPlain(made, &t)
}
