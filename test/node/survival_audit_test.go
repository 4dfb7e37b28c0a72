//go:build full

package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The audit directory loses its end, as in a power failure, and the server starts twice before the group has a majority again.
func TestSurvival_RebuildsLostAuditEntries(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	dc1, dc2, dc3 := all[0], all[1], all[2]
	dc1.succeeds(enableSurvival)
	dc2.succeeds("kv put recorded v")
	disk := dc2.copyDisk()
	dc2.succeeds("kv put unrecorded v")
	dc1.succeeds("kv put elsewhere v")
	dc1.restart(func() {
		dc3.restart(func() {
			dc2.restart(func() {
				importOK(0, os.RemoveAll(dc2.Config.AuditDir()))
				importOK(0, os.Rename(filepath.Join(disk, "audit"), dc2.Config.AuditDir()))
			})
			dc2.restart(func() {})
		})
	})
	const list = "audit list --method AuditLog/Rebuilt -t default -o json"
	dc2.shows(list, `"unrecorded"`)
	if rebuilt := dc2.do(list); strings.Contains(rebuilt, `"recorded"`) || strings.Contains(rebuilt, `"elsewhere"`) {
		t.Errorf("more than the lost entry was rebuilt: %s", rebuilt)
	}
}
