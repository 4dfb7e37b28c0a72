//go:build full

package node

import (
	"testing"

	"supercluster/test/testutil/testvault"
)

func TestImportVault(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	server := testvault.Start(t)
	withSecretCLI(t, func(s secretCLI) {
		useVault(t, server.URL, testvault.Token)
		v := vaultImport{s, server}
		t.Run("all mounts", v.testAllMounts)
		t.Run("changes", v.testChanges)
		t.Run("local changes", v.testLocalChanges)
		t.Run("all versions", v.testAllVersions)
		t.Run("overwrite", v.testOverwrite)
		t.Run("unfinished delete", v.testUnfinishedDelete)
		t.Run("collisions", v.testCollisions)
		t.Run("limited tokens", v.testLimitedTokens)
		t.Run("removed", v.testRemoved)
		t.Run("dry run", v.testDryRun)
		t.Run("outage", v.testOutage)
	})
}
