package main

import (
	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/commands"
	"supercluster/cmd/supercluster/internal/callout"
	"supercluster/cmd/supercluster/internal/servers"
)

func rootCommand(a *cli.App) *cobra.Command {
	return commands.Root(a, commands.Servers{
		Run:      []*cobra.Command{servers.DevCommand(a), servers.ServerCommand(a), servers.JoinCommand(a)},
		Registry: []*cobra.Command{callout.WAFCommand(a), callout.AuthCommand(a)},
		Backup:   []*cobra.Command{servers.RestoreCommand()},
	})
}
