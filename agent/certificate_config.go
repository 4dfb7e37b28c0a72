package agent

import (
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"supercluster/internal/base/fault"
	"supercluster/internal/certs/certdir"
	"supercluster/registry/valid"
)

// Certificate describes a directory with the workload certificate of a service.
type Certificate struct {
	Service, Directory string
	// KeyMode is the permission of the private key. The default is 0600.
	KeyMode fs.FileMode
	Reload  Command
	// ReloadOnStart runs Reload when the agent starts, even if the files are unchanged.
	ReloadOnStart bool
}

// target returns the directory as a file with a reload command. Its name ends with a slash.
func (c Certificate) target() *file {
	return &file{Template: Template{Destination: filepath.Clean(c.Directory) + "/", Reload: c.Reload, ReloadOnStart: c.ReloadOnStart}}
}

// claim validates the certificate, and adds its files to the paths that are in use.
func (c Certificate) claim(uses map[string]string) error {
	if err := valid.Label("service", c.Service); err != nil {
		return err
	}
	for _, name := range []string{certdir.Certificate, certdir.Key, certdir.Roots, certdir.BundleMap} {
		path := filepath.Join(c.Directory, name)
		if use := uses[identity(path)]; use != "" {
			return fault.New(fault.Invalid, "the certificate file %s is also %s", path, use)
		}
		uses[identity(path)] = "a file of another certificate"
	}
	return nil
}

func (r *configReader) certificate(n *yaml.Node) Certificate {
	c, before := Certificate{Reload: Command{Dir: r.dir}}, len(r.problems)
	r.mapping(n, "a certificate", fields{
		"service": r.text(&c.Service), "directory": r.file(&c.Directory),
		"reload": r.text(&c.Reload.Line), "reload_timeout": r.duration(&c.Reload.Timeout, 1), "reload_on_start": r.boolean(&c.ReloadOnStart),
		"key_mode": r.scalar("an octal mode that lets the owner read and gives other users no access, such as 0640", func(s string) bool {
			mode, err := strconv.ParseUint(strings.TrimPrefix(s, "0o"), 8, 9)
			c.KeyMode = fs.FileMode(mode)
			return err == nil && mode&0o400 != 0 && mode&0o007 == 0
		}),
	})
	switch {
	case len(r.problems) > before:
	case c.Service == "" || c.Directory == "":
		r.problem(n, "a certificate requires a service and a directory")
	case c.Reload.Line == "" && c.Reload.Timeout != 0:
		r.problem(n, "reload_timeout requires reload")
	case c.Reload.Line == "" && c.ReloadOnStart:
		r.problem(n, "reload_on_start requires reload")
	}
	return c
}
