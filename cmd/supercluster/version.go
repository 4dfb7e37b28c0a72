package main

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// The linker sets these in `make build` and `make release`; main fills them in after a plain `go install`.
var version, commit = "dev", ""

// identify completes version and commit from what the go command recorded about the checkout.
func identify(version, commit string, info *debug.BuildInfo) (string, string) {
	recorded := map[string]string{}
	for _, s := range info.Settings {
		recorded[s.Key] = s.Value
	}
	commit = cmp.Or(commit, recorded["vcs.revision"])
	if version != "dev" || len(commit) < 7 {
		return version, commit
	}
	version = commit[:7]
	if tag := strings.TrimSuffix(info.Main.Version, "+dirty"); strings.HasPrefix(tag, "v") && !strings.Contains(tag, version) {
		version = tag
	}
	if recorded["vcs.modified"] == "true" {
		version += "-dirty"
	}
	return version, commit
}
