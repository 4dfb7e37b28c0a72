package cli

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"supercluster/internal/config"
	"supercluster/internal/fault"
	"supercluster/internal/syntax"
	"supercluster/internal/tlsfiles"
)

// contexts is the context file.
type contexts struct {
	Current  string           `json:"current"`
	Contexts map[string]place `json:"contexts"`
}

// place is what one context remembers.
type place struct {
	Server    string `json:"server"`
	Tenant    string `json:"tenant,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	CA        string `json:"ca,omitempty"`
	Cert      string `json:"cert,omitempty"`
	Key       string `json:"key,omitempty"`
}

// Settings are the connection settings from the flags, the environment and the context.
type Settings struct {
	Servers           []string
	tenant, namespace string
	TLS               tlsfiles.Files
}

// Settings resolves each setting from the flags, then the environment, then the context.
func (a *App) Settings() (Settings, error) {
	var p place
	file, err := a.readContexts()
	if err != nil {
		return Settings{}, err
	}
	name := cmp.Or(a.Flags.context, a.Getenv("SUPERCLUSTER_CONTEXT"), file.Current)
	if name != "" {
		var ok bool
		if p, ok = file.Contexts[name]; !ok {
			return Settings{}, noContext(file, name)
		}
	}
	s := Settings{
		tenant:    cmp.Or(a.Flags.tenant, a.Getenv("SUPERCLUSTER_TENANT"), p.Tenant),
		namespace: cmp.Or(a.Flags.Namespace, a.Getenv("SUPERCLUSTER_NAMESPACE"), p.Namespace),
	}
	for _, f := range []struct {
		to   *string
		path string
	}{
		{&s.TLS.CA, cmp.Or(a.Flags.ca, a.Getenv("SUPERCLUSTER_CA"), p.CA)},
		{&s.TLS.Cert, cmp.Or(a.Flags.cert, a.Getenv("SUPERCLUSTER_CERT"), p.Cert)},
		{&s.TLS.Key, cmp.Or(a.Flags.key, a.Getenv("SUPERCLUSTER_KEY"), p.Key)},
	} {
		if *f.to, err = config.Path(f.path); err != nil {
			return s, err
		}
	}
	for server := range strings.SplitSeq(cmp.Or(a.Flags.Server, a.Getenv("SUPERCLUSTER_SERVER"), p.Server, DefaultServer), ",") {
		if server = strings.TrimSpace(server); server != "" {
			s.Servers = append(s.Servers, server)
		}
	}
	if len(s.Servers) == 0 {
		return s, fault.New(fault.Invalid, "no server specified").WithHint("use --server HOST:PORT")
	}
	return s, nil
}

func noContext(file contexts, name string) error {
	known := slices.Sorted(maps.Keys(file.Contexts))
	e := fault.New(fault.NotFound, "context %q does not exist", name)
	if near := config.Nearest(name, known); near != "" {
		return e.WithHint("did you mean %q?", near)
	}
	return e.WithHint("create it with `supercluster context add %s --server HOST:PORT`", name)
}

// contextPath is where contexts are kept, by the XDG rules.
func (a *App) contextPath() (string, error) {
	if dir := a.Getenv("XDG_CONFIG_HOME"); dir != "" {
		dir, err := config.Path(dir)
		return filepath.Join(dir, "supercluster", "contexts.yaml"), err
	}
	home := a.Getenv("HOME")
	if home == "" {
		return "", fault.New(fault.Invalid, "cannot locate the context file: neither XDG_CONFIG_HOME nor HOME is set")
	}
	return filepath.Join(home, ".config", "supercluster", "contexts.yaml"), nil
}

func (a *App) readContexts() (contexts, error) {
	var file contexts
	path, err := a.contextPath()
	if err != nil {
		return file, nil // no place, no contexts
	}
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return file, nil
	}
	if err == nil {
		if flaw := syntax.Flaw(data); flaw != nil {
			err = flaw
		} else {
			err = yaml.UnmarshalStrict(data, &file)
		}
	}
	if err != nil {
		return file, fault.Wrap(fault.Invalid, err, "cannot read the context file %s", path)
	}
	return file, nil
}

// writeContexts replaces the context file; only its owner may read it.
func (a *App) writeContexts(file contexts) error {
	path, err := a.contextPath()
	if err != nil {
		return err
	}
	data, err := yaml.Marshal(file)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode the contexts")
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot create the directory for the context file")
	}
	next := path + ".new"
	if err := os.WriteFile(next, data, 0o600); err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot write the context file")
	}
	if err := os.Rename(next, path); err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot replace the context file")
	}
	return nil
}

func (a *App) contextCommand() *cobra.Command {
	return Group("context", "Manage named server connection settings", `  supercluster context add prod --server n1:8502,n2:8502 --ca ca.pem --cert me.pem --key me.key
  supercluster context use prod`, a.contextAddCommand(), a.contextListCommand(), a.contextUseCommand())
}

func (a *App) contextAddCommand() *cobra.Command {
	return &cobra.Command{
		Use: "add NAME", Short: "Save --server, --tenant, --namespace and the TLS flags as a context; the first context becomes the current one",
		Example: "  supercluster context add prod --server n1:8502,n2:8502 --ca ca.pem --cert me.pem --key me.key",
		Args:    Args(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			if a.Flags.Server == "" {
				return fault.New(fault.Invalid, "a context requires a server").WithHint("specify --server HOST:PORT")
			}
			for server := range strings.SplitSeq(a.Flags.Server, ",") {
				if server = strings.TrimSpace(server); server != "" {
					if err := checkServer(server); err != nil {
						return err
					}
				}
			}
			file, err := a.readContexts()
			if err != nil {
				return err
			}
			p := place{Server: a.Flags.Server, Tenant: a.Flags.tenant, Namespace: a.Flags.Namespace}
			for _, f := range []struct {
				to   *string
				from string
			}{{&p.CA, a.Flags.ca}, {&p.Cert, a.Flags.cert}, {&p.Key, a.Flags.key}} {
				if f.from == "" {
					continue
				}
				path, err := config.Path(f.from)
				if err != nil {
					return err
				}
				// A context is used from any folder.
				if *f.to, err = filepath.Abs(path); err != nil {
					return fault.Wrap(fault.Invalid, err, "cannot resolve %s to an absolute path", f.from)
				}
			}
			if file.Contexts == nil {
				file.Contexts = map[string]place{}
			}
			file.Contexts[args[0]] = p
			file.Current = cmp.Or(file.Current, args[0])
			if err := a.writeContexts(file); err != nil {
				return err
			}
			a.Say("context %s added", args[0])
			return nil
		},
	}
}

func (a *App) contextListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "ls", Short: "List contexts", Example: "  supercluster context ls", Args: Args(0, 0),
		RunE: func(*cobra.Command, []string) error {
			file, err := a.readContexts()
			if err != nil {
				return err
			}
			t := Table{Header: []string{"", "NAME", "SERVER", "TENANT", "NAMESPACE", "TLS"}}
			for _, name := range slices.Sorted(maps.Keys(file.Contexts)) {
				p, mark, secure := file.Contexts[name], "", "no"
				if name == file.Current {
					mark = "*"
				}
				if p.CA != "" || p.Cert != "" {
					secure = "yes"
				}
				t.Add(mark, name, p.Server, cmp.Or(p.Tenant, "default"), cmp.Or(p.Namespace, "default"), secure)
			}
			return a.PrintPlain(file, &t)
		},
	}
}

func (a *App) contextUseCommand() *cobra.Command {
	return &cobra.Command{
		Use: "use NAME", Short: "Set the current context", Example: "  supercluster context use prod", Args: Args(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			file, err := a.readContexts()
			if err != nil {
				return err
			}
			if _, ok := file.Contexts[args[0]]; !ok {
				return noContext(file, args[0])
			}
			file.Current = args[0]
			if err := a.writeContexts(file); err != nil {
				return err
			}
			a.Say("switched to context %s", args[0])
			return nil
		},
	}
}
