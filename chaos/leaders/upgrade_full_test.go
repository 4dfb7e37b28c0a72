//go:build full

package leaders

import "testing"

func TestUpgrade_OlderReleases(t *testing.T) { fromEach(t, releases[:len(releases)-1], testUpgrade) }

func TestUpgrade_DataFolderOfOlderReleases(t *testing.T) {
	fromEach(t, releases[:len(releases)-1], testUpgradeDataFolder)
}
