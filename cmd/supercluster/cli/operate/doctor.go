package operate

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"supercluster/api/diagnosis"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/doctor"
	"supercluster/internal/base/fault"
)

// examination is the flags that doctor and support-bundle share, and what they found.
type examination struct {
	file    string
	offline bool

	local    diagnosis.Local
	survey   *diagnosis.Survey // nil when offline
	findings []diagnosis.Finding
}

func examinationFlags(cmd *cobra.Command) *examination {
	e := &examination{}
	cmd.Flags().StringVar(&e.file, "config", "", "configuration file of the node on this machine; also checks the machine")
	cmd.Flags().BoolVar(&e.offline, "offline", false, "check only this machine, for example before the first start; requires --config")
	return e
}

func examine(a *cli.App, cmd *cobra.Command, e *examination) error {
	if err := a.CheckOutput(); err != nil {
		return err
	}
	if err := CheckConfigPath(e.file); err != nil {
		return err
	}
	if e.offline && a.Flags.Server != "" {
		a.Remark("warning: --server has no effect with --offline")
	}
	if e.offline && e.file == "" {
		return fault.New(fault.Invalid, "--offline requires --config").WithHint("specify the configuration file of the node on this machine")
	}
	if e.file == "" {
		e.findings = []diagnosis.Finding{{
			Check: "disk fsync", Result: diagnosis.Skipped, Detail: "can only be measured on a node's machine",
			Advice: "run doctor with --config on that machine",
		}}
	} else {
		e.local = a.Local(cmd, e.file)
		e.findings = doctor.Machine(cmd.Context(), e.local)
	}
	if e.offline {
		return cmd.Context().Err()
	}
	s, err := a.Settings()
	if err != nil {
		return err
	}
	if c := e.local.Config; c != nil && a.Flags.Server == "" && len(s.Servers) == 1 && s.Servers[0] == cli.DefaultServer {
		a.Flags.Server = cmp.Or(c.Advertise.GRPC, c.Listen.GRPC)
	}
	if _, err := a.TokenSource(); err != nil {
		return err
	}
	e.survey = surveyRegion(a, cmd)
	e.survey.Local = e.local
	e.findings = append(e.findings, diagnosis.Region(e.survey)...)
	return cmd.Context().Err()
}

// DoctorCommand returns the `doctor` command.
func DoctorCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "doctor", Short: "Diagnose a region and a node's machine, and suggest fixes",
		Long: `Check the members, ports, clocks, disk space, file limits, certificates, secrets, administrator token, peers, backups,
versions and elections of a region. Every live node is queried at its advertised addresses. The command changes nothing.

With --config, it also checks this machine: the configuration, time synchronization, fsync latency (by writing 200 KiB
to a temporary file in the data directory) and ports. Run it as the server's user. Unless you specify another server,
the region is checked through that node.

The exit code is 1 if a check fails or, with --strict, if there is a warning.`,
		Example: `  supercluster doctor
  supercluster doctor --config /etc/supercluster/server.yaml --offline   # before the first start
  supercluster doctor --strict -o json`,
		Args: cli.Args(0, 0),
	}
	e := examinationFlags(cmd)
	strict := cmd.Flags().Bool("strict", false, "treat warnings as failures")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := examine(a, cmd, e); err != nil {
			return err
		}
		marks := map[diagnosis.Result]string{diagnosis.OK: "✓", diagnosis.Warning: "!", diagnosis.Failed: "✗", diagnosis.Skipped: "-"}
		count, t := map[diagnosis.Result]int{}, cli.Table{}
		for _, f := range e.findings {
			count[f.Result]++
			t.Add(marks[f.Result]+" "+f.Check, f.Detail)
			if f.Advice != "" {
				t.Add("", "→ "+f.Advice)
			}
		}
		if err := a.PrintPlain(e.findings, &t); err != nil {
			return err
		}
		if count[diagnosis.Failed] > 0 || *strict && count[diagnosis.Warning] > 0 {
			return fmt.Errorf("%s, %s", cli.CountText(count[diagnosis.Failed], "failure"), cli.CountText(count[diagnosis.Warning], "warning"))
		}
		return nil
	}
	return cmd
}
