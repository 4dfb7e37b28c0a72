package main

import (
	"cmp"
	"context"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/doctor"
	"supercluster/dns"
	"supercluster/internal/config"
)

// localNode reads the configuration of the node on this machine for doctor, and checks it as `server validate` does.
func localNode(cmd *cobra.Command, file string) doctor.Local {
	c, warnings, err := config.Load(config.Sources{File: file, Env: os.Environ()})
	if err != nil {
		return doctor.Local{Err: err}
	}
	if err = cmp.Or(c.Check(), dns.CheckDomains(c.DNS.Domain, c.DNS.Aliases)); err == nil {
		warn(cmd, append(warnings, c.Warnings()...))
		warn(cmd, streamLimitWarnings(c.XDS.MaxStreams))
		err = validateFiles(cmd, c)
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), 3*probeTimeout)
	defer cancel()
	_, silent := askProbe(ctx, &net.Dialer{}, c.Listen.Probe)
	c = c.Effective()
	local := doctor.Local{Config: &c, Err: err, Running: silent == nil}
	if key, _ := loadSecretsKey(c.Secrets.Key); key != nil { // validateFiles reports the error
		local.SecretsKeyID = key.ID()
	}
	return local
}

// validateFiles checks the certificates and keys that a configuration names.
func validateFiles(cmd *cobra.Command, c config.Server) error {
	now := time.Now()
	id, err := loadTLS(c, now)
	if err != nil {
		return err
	}
	certain, likely := misfits(c, id, now)
	if problem := cmp.Or(certain, likely); problem != nil && len(c.Members) > 1 {
		return problem
	} else if problem != nil {
		warn(cmd, []string{problem.Error() + ": a multi-node region requires a different certificate"})
	}
	if _, err := loadIdentity(c, now); err != nil {
		return err
	}
	missing, err := new(keySource).configure(c)
	for _, problem := range missing {
		warn(cmd, []string{"the server will start sealed: " + problem.Error()})
	}
	return err
}
