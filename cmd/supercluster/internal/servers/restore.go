package servers

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli/operate"
	"supercluster/internal/base/fault"
	"supercluster/node"
	"supercluster/node/config"
	"supercluster/region"
)

// RestoreCommand returns `supercluster backup restore`.
func RestoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore FILE|DIR|s3://BUCKET/PREFIX --config CONFIG", Short: "Restore a region from a backup; run it on every member before starting any of them",
		Long: `Restore a region from a backup. Run the command on every member, with that member's configuration and the same backup,
before starting any of them. It requires no running server. Then start all members as usual, without --bootstrap.

From a directory or bucket, the command restores the latest state, or the state that --at or --revision selects from
scheduled backups. If the newest file of a schedule is missing, it requires one of those flags. Use - to read a backup
from standard input. After an interruption, run the same command again.

The secrets.key or the KMS in the configuration decrypts the backup. Use --secrets-key for a key that has been replaced,
and --age-key for a backup with recipients.

Compare the restored state hash on all members. It covers the member list, and nodes that print different hashes do not
form one region.

The data directory must be unused; existing data is never overwritten. The members come from the configuration and can
differ from the original members in name and number. Restore all of them: two of three form a majority and can run, but
a member that is restored after the region has advanced is rejected. The old servers of the lost region must stay off;
they are not part of the restored region.

A federated region also requires the key files from ` + "`region init`" + `, which backups do not contain. It starts fenced, recovers
from its peers the records that it exported after the backup, and then starts a new incarnation.
` + "`federation status`" + ` shows which records were recovered and which were not.

With --group, the command restores the group that stores the surviving namespaces, after it has lost its majority. Run
it on one server only, which can be running. That server becomes the only voter, and the others replace their replicas
when they reach it. Writes that the backup lacks are lost.`,
		Example: `  supercluster backup restore /backups --config n1.yaml
  supercluster backup restore s3://backups/dc1 --config n1.yaml --age-key backup.key --at 2026-05-01T10:00:00Z
  supercluster backup restore /backups --config n1.yaml --revision 1200 -o json
  supercluster backup restore /backups --config n1.yaml --group`,
		Args: oneFile,
	}
	file := cmd.Flags().String("config", "", "configuration file of the member, in YAML or JSON")
	group := cmd.Flags().Bool("group", false, "restore the group of the surviving namespaces on this one server, instead of the region")
	choice := restoreChoiceFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		form := cmd.Flag("output").Value.String()
		if form != "table" && form != "json" {
			return fault.Field("--output", "%q is not one of table, json", form)
		}
		if err := operate.CheckConfigPath(*file); err != nil {
			return err
		}
		c, doubts, err := node.LoadConfig(*file, nil) // --secrets-key adds a key here, and does not replace the setting
		warn(cmd, doubts)
		if err != nil {
			return err
		}
		if *group {
			return restoreGroup(cmd, choice.reader(cmd, args[0], c), c, *file, form)
		}
		restored, warnings, err := restoreMember(cmd, choice, args[0], c)
		if err != nil {
			return err
		}
		if form == "json" {
			err = printRestored(cmd.OutOrStdout(), c, &restored, warnings)
		} else {
			sayRestored(cmd.OutOrStdout(), c, *file, &restored)
		}
		warn(cmd, warnings)
		return err
	}
	return refuseFlags(cmd, "output")
}

// restoreMember restores the member that c configures, and returns what will not work on it.
func restoreMember(cmd *cobra.Command, choice *restoreChoice, from string, c config.Server) (region.Restored, []string, error) {
	return node.Restore(cmd.Context(), c, choice.reader(cmd, from, c))
}

// backupReader restores the chosen backup.
type backupReader = func(region.RestoreConfig) (region.Restored, error)

func (c *restoreChoice) reader(cmd *cobra.Command, from string, server config.Server) backupReader {
	return func(cfg region.RestoreConfig) (region.Restored, error) {
		cfg.Progress = func(step string) { fmt.Fprintln(cmd.ErrOrStderr(), fault.Visible(step)) }
		c.source.UseKeysOf(server)
		return c.restore(cmd, from, server.Backup.Credentials, cfg)
	}
}

// memberList returns the members as NAME=ADDRESS, sorted.
func memberList(c config.Server) (all []string) {
	for _, name := range slices.Sorted(maps.Keys(c.Members)) {
		all = append(all, name+"="+strings.ToLower(c.Members[name]))
	}
	return all
}

// beginHash is the hash that operators compare. It covers everything that the members must agree
// on to form one region: the backup, the restored state, the region's name and the members.
func beginHash(c config.Server, r *region.Restored) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %q %q", r.Content.Trailer.Hash, r.Hash, c.Region, memberList(c)))
	return sum[:]
}

func oneFile(cmd *cobra.Command, args []string) error {
	if len(args) == 1 {
		return nil
	}
	return fault.New(fault.Invalid, "%s requires one argument", cmd.CommandPath()).WithHint("usage: %s", cmd.UseLine())
}

func printRestored(out io.Writer, c config.Server, r *region.Restored, warnings []string) error {
	h := &r.Content.Header
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(map[string]any{
		"region": h.Region, "region_id": h.RegionID, "node": c.Node, "replica": r.Replica, "data_dir": c.DataDir, "revision": h.Revision,
		"backup_state_hash": hex.EncodeToString(r.Content.Trailer.Hash[:]), "state_hash": hex.EncodeToString(beginHash(c, r)),
		"content_hash": hex.EncodeToString(r.Content.ContentHash[:]), "members": c.Members, "warnings": append([]string{}, warnings...),
	})
}

// sayRestored tells what was done and what comes next.
func sayRestored(out io.Writer, c config.Server, file string, r *region.Restored) {
	h := &r.Content.Header
	fmt.Fprintf(out, "restored region %s (%s) at revision %d into %s, as node %s, replica %d\n", h.Region, h.RegionID, h.Revision, c.DataDir, c.Node, r.Replica)
	fmt.Fprintf(out, "members %s\n", strings.Join(memberList(c), ", "))
	fmt.Fprintf(out, "content hash of the backup and the restored state %x\n", r.Content.ContentHash)
	fmt.Fprintf(out, "state hash of the backup %x\nstate hash after restore %x: must be the same on every member\n\nNext:\n", r.Content.Trailer.Hash, beginHash(c, r))
	step := 1
	if len(c.Members) > 1 {
		fmt.Fprintf(out, "  %d. restore the other members from the same file, each with its own configuration, before starting any member\n", step)
		step++
	}
	fmt.Fprintf(out, "  %d. start every member, without --bootstrap: supercluster server --config %s\n", step, file)
	if h.Federated {
		fmt.Fprintf(out, "  %d. check what was recovered from the other regions: supercluster federation status\n", step+1)
	}
}
