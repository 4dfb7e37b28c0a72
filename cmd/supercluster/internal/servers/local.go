package servers

import (
	"cmp"
	"os"

	"github.com/spf13/cobra"

	"supercluster/api/diagnosis"
	"supercluster/dns"
	"supercluster/node"
	"supercluster/node/config"
)

// LocalNode reads the configuration of the node on this machine for doctor, and checks it as `server validate` does.
func LocalNode(cmd *cobra.Command, file string) diagnosis.Local {
	c, warnings, err := config.Load(config.Sources{File: file, Env: os.Environ()})
	if err != nil {
		return diagnosis.Local{Err: err}
	}
	if err = cmp.Or(c.Check(), dns.CheckDomains(c.DNS.Domain, c.DNS.Aliases)); err == nil {
		warn(cmd, append(warnings, c.Warnings()...))
		var fileWarnings, limitWarnings []string
		fileWarnings, limitWarnings, err = node.Validate(c)
		warn(cmd, append(limitWarnings, fileWarnings...))
	}
	running, keyID := node.Probe(cmd.Context(), c)
	c = c.Effective()
	return diagnosis.Local{Config: &c, Err: err, Running: running, SecretsKeyID: keyID}
}
