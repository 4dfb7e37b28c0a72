package servers

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"supercluster/node"
	"supercluster/node/config"
)

// restoreGroup runs `backup restore --group`. file is the path of the configuration.
func restoreGroup(cmd *cobra.Command, read backupReader, c config.Server, file, form string) error {
	former := node.GroupReplica(c)
	r, err := node.RestoreGroup(c, read)
	if err != nil {
		return err
	}
	h, out := &r.Content.Header, cmd.OutOrStdout()
	warnings := []string{
		"keys, leases and locks return to their state of " + h.Time.UTC().Format(time.RFC3339) +
			"; a client that took a lock later may still be running",
		"servers that have not heard of this restore can still form the old majority; " +
			"keep clients away from the lost regions until their servers have reached this one",
	}
	if former != "" {
		warnings = append(warnings, "the former replica of this server is "+former+"; each server keeps its former replica "+
			"if that has writes which the backup lacks, and `supercluster federation status` then shows how to save it")
	}
	defer warn(cmd, warnings)
	if form == "json" {
		e := json.NewEncoder(out)
		e.SetIndent("", "  ")
		return e.Encode(map[string]any{
			"group": h.Region, "group_id": h.RegionID, "node": c.Node, "data_dir": c.DataDir, "revision": h.Revision,
			"content_hash": hex.EncodeToString(r.Content.ContentHash[:]), "former_replica": former, "warnings": warnings,
		})
	}
	_, err = fmt.Fprintf(out, `restored %s (%s) at revision %d into %s, with node %s as its only voter

Next:
  1. restore no other server; they join by themselves. If this one is stopped, start it: supercluster server --config %s
  2. check what was recovered from the regions: supercluster federation status --group
  3. if a region will not return soon, stop waiting for it: supercluster region unfence --group
  4. review the lost writes, and the namespaces that joined the group after the backup and are now down: supercluster federation status
`, h.Region, h.RegionID, h.Revision, c.DataDir, c.Node, file)
	return err
}
