//go:build full

package leaders

import "testing"

func TestUpgrade_DataFolderOfOlderReleases(t *testing.T) {
	fromEach(t, releases[:len(releases)-1], testUpgradeDataFolder)
}
