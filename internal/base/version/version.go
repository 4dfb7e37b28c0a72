// Package version identifies a build. The file VERSION holds the number of the last release.
//
// `upgrade check` and `doctor` tell builds apart by their versions, so the version of a commit without a tag
// includes that commit, as in 0.4.0+e347c32. tools/version.sh prints the same string for a checkout.
// The package is safe for concurrent use.
package version

import (
	"cmp"
	_ "embed"
	"runtime/debug"
	"strings"
)

//go:embed VERSION
var release string

// Identify returns the version and the commit of this program. The arguments are the values that the linker set.
// An empty one is derived from VERSION and from what the go command recorded. The commit is empty if it is unknown.
func Identify(version, commit string) (string, string) {
	info, _ := debug.ReadBuildInfo()
	return identify(version, commit, cmp.Or(info, &debug.BuildInfo{}))
}

func identify(version, commit string, info *debug.BuildInfo) (string, string) {
	recorded := map[string]string{}
	for _, s := range info.Settings {
		recorded[s.Key] = s.Value
	}
	commit = cmp.Or(commit, recorded["vcs.revision"])
	number := strings.TrimSpace(release)
	if version != "" || len(commit) < 7 {
		return cmp.Or(version, number), commit
	}
	version = number + "+" + commit[:7]
	// Without a tag, the go command records a pseudo-version that contains the commit.
	if tag := strings.TrimSuffix(info.Main.Version, "+dirty"); strings.HasPrefix(tag, "v") && !strings.Contains(tag, commit[:7]) {
		version = tag
	}
	if recorded["vcs.modified"] == "true" {
		version += "-dirty"
	}
	return version, commit
}
