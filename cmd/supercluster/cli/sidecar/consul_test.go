package sidecar

import (
	"slices"
	"testing"

	"github.com/spf13/cobra"

	"supercluster/agent"
)

func TestConsulFlags_PathsKeepTheirOrder(t *testing.T) {
	flags, cmd := &consulFlags{}, &cobra.Command{}
	flags.add(cmd)
	if err := cmd.ParseFlags([]string{"--config-dir", "/c", "--config-file", "/d.hcl", "--config-dir", "/e"}); err != nil {
		t.Fatal(err)
	}
	if err := flags.parse(cmd); err != nil {
		t.Fatal(err)
	}
	c := flags.Or(agent.Consul{ConfigFiles: []string{"/a.hcl"}, ConfigDirs: []string{"/b"}})
	if got := slices.Concat(c.ConfigFiles, c.ConfigDirs); !slices.Equal(got, []string{"/a.hcl", "/b", "/c", "/d.hcl", "/e"}) {
		t.Errorf("the agent reads %v", got)
	}
}
