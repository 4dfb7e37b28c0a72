package node

import (
	"cmp"
	"context"
	"net"
	"os"
	"slices"
	"time"

	"supercluster/dns"
	"supercluster/node/config"
	"supercluster/secrets/tlsfiles"
)

// LoadConfig returns the complete configuration of a node. It reads a file, unless the name is empty, then the environment, and
// then flags, whose keys are the flag names of `supercluster server`. It can return warnings together with an error.
func LoadConfig(file string, flags map[string][]string) (c config.Server, warnings []string, err error) {
	c, warnings, err = config.Load(config.Sources{File: file, Env: os.Environ(), Flags: flags})
	if err != nil {
		return c, nil, err
	}
	if err := c.Check(); err != nil {
		return c, warnings, err
	}
	return c, slices.Concat(warnings, c.Warnings(), tlsfiles.Exposed(c.TLS.Key)), dns.CheckDomains(c.DNS.Domain, c.DNS.Aliases)
}

// Validate checks the certificates and keys that a configuration names, and compares it with the open-file limit of this process.
// It can return warnings together with an error.
func Validate(c config.Server) (fileWarnings, limitWarnings []string, err error) {
	fileWarnings, err = validateFiles(c, time.Now())
	return fileWarnings, streamLimitWarnings(c.XDS.MaxStreams), err
}

func validateFiles(c config.Server, now time.Time) (warnings []string, err error) {
	id, err := loadTLS(c, now)
	if err != nil {
		return nil, err
	}
	certain, likely := misfits(c, id, now)
	if problem := cmp.Or(certain, likely); problem != nil && len(c.Members) > 1 {
		return nil, problem
	} else if problem != nil {
		warnings = append(warnings, problem.Error()+": a multi-node region requires a different certificate")
	}
	if _, err := loadIdentity(c, now); err != nil {
		return warnings, err
	}
	missing, err := new(keySource).configure(c)
	for _, problem := range missing {
		warnings = append(warnings, "the server will start sealed: "+problem.Error())
	}
	return warnings, err
}

// Probe reports whether the node with a configuration runs on this machine, and the ID of its key for secrets, if that is readable.
func Probe(ctx context.Context, c config.Server) (running bool, secretsKeyID string) {
	ctx, cancel := context.WithTimeout(ctx, 3*probeTimeout)
	defer cancel()
	_, err := askProbe(ctx, &net.Dialer{}, c.Listen.Probe)
	if key, _ := loadSecretsKey(c.Secrets.Key); key != nil { // Validate reports the error
		secretsKeyID = key.ID()
	}
	return err == nil, secretsKeyID
}
