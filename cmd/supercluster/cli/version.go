package cli

import (
	"runtime"

	"github.com/spf13/cobra"
)

// build identifies this program.
type build struct {
	Version string `json:"version"`
	Commit  string `json:"commit"`
	Go      string `json:"go"`
	System  string `json:"system"`
}

func (a *App) build() build {
	return build{a.Version, first(a.Commit, "unknown"), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
}

func (a *App) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Show the version of this binary", Example: "  supercluster version -o json", Args: args(0, 0),
		RunE: func(*cobra.Command, []string) error {
			v, t := a.build(), table{}
			t.note("supercluster %s (%s, %s), commit %s", v.Version, v.Go, v.System, v.Commit)
			return a.printPlain(v, &t)
		},
	}
}
