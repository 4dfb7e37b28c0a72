package cli

import (
	"cmp"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"supercluster/region/record"
)

// BuildInfo identifies this program.
type BuildInfo struct {
	Version string `json:"version"`
	Commit  string `json:"commit"`
	Go      string `json:"go"`
	System  string `json:"system"`
}

// BuildInfo returns the version, commit, Go version and platform of this program.
func (a *App) BuildInfo() BuildInfo {
	return BuildInfo{a.Version, cmp.Or(a.Commit, "unknown"), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
}

// userAgent includes the newest feature level that this program knows, by which servers tell it from older releases.
func (a *App) userAgent() string {
	return fmt.Sprintf("supercluster-cli/%s level/%d", a.Version, record.LevelSafeDefaults)
}

func (a *App) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Show the version of this binary", Example: "  supercluster version -o json", Args: Args(0, 0),
		RunE: func(*cobra.Command, []string) error {
			v, t := a.BuildInfo(), Table{}
			t.Note("supercluster %s (%s, %s), commit %s", v.Version, v.Go, v.System, v.Commit)
			return a.PrintPlain(v, &t)
		},
	}
}
