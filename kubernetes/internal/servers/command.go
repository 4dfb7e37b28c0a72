package servers

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"supercluster/dns"
)

// Command returns the `servers` command. The chart passes its settings in the environment.
func Command() *cobra.Command {
	cmd := &cobra.Command{Use: "servers", Short: "Manage the servers of the Helm chart from inside their pods"}
	cmd.AddCommand(&cobra.Command{
		Use: "run [-- RESTORE-ARGUMENTS]", Short: "Prepare the volume of this pod, and run its server",
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := newSupervisor(cmd)
			if err != nil {
				return err
			}
			s.restore = args
			signal.Notify(s.hangups, syscall.SIGHUP)
			defer signal.Stop(s.hangups)
			return s.run(cmd.Context())
		},
	}, recoverCommand(), &cobra.Command{
		Use: "validate", Short: "Validate the configuration of a release, without the files that it refers to", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			s, err := loadSettings(os.Getenv)
			if err != nil {
				return err
			}
			return cmp.Or(s.check(), dns.CheckDomains(s.config.DNS.Domain, s.config.DNS.Aliases))
		},
	})
	return cmd
}

func newSupervisor(cmd *cobra.Command) (*supervisor, error) {
	settings, err := loadSettings(os.Getenv)
	if err != nil {
		return nil, err
	}
	api, err := connect(settings.namespace)
	if err != nil {
		return nil, err
	}
	var handler slog.Handler = slog.NewTextHandler(cmd.ErrOrStderr(), nil)
	if settings.config.Log.Format == "json" {
		handler = slog.NewJSONHandler(cmd.ErrOrStderr(), nil)
	}
	return &supervisor{
		settings: settings, api: api, volume: volume(filepath.Clean(settings.config.DataDir)), probe: settings.probeServer, cli: runCLI,
		log: slog.New(handler).With("part", "supervisor"), hangups: make(chan os.Signal, 1),
	}, nil
}

func recoverCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "recover", Short: "Rebuild a region that has lost its majority from the data of this pod", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := newSupervisor(cmd)
			if err != nil {
				return err
			}
			if err := s.requestRecovery(cmd.Context(), force); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "the region will be rebuilt from %s; its log shows the progress\n", s.pod)
			return err
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "proceed although other pods may have a majority, or one of them is rebuilding the region")
	return cmd
}
