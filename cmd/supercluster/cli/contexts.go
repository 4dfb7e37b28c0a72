package cli

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/yaml"

	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/base/syntax"
	"supercluster/node/config"
	"supercluster/secrets/tlsfiles"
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
	// named is Servers with the region names.
	named []string
}

// Named returns the servers as [REGION=]ADDRESS.
func (s Settings) Named() []string { return s.named }

// Scope returns the tenant and the namespace. Each is empty unless a flag, a variable or the context specifies it.
func (s Settings) Scope() (tenant, namespace string) { return s.tenant, s.namespace }

// target is the selected context, and the servers that the flags, the environment or that context
// specify.
type target struct {
	context string
	place   place
	servers []string
	// regions has the region names in the list, by address.
	regions map[string]string
}

func (a *App) target() (target, error) {
	file, err := a.readContexts()
	if err != nil {
		return target{}, err
	}
	t := target{context: cmp.Or(a.Flags.context, a.Getenv("SUPERCLUSTER_CONTEXT"), file.Current)}
	if t.context != "" {
		var ok bool
		if t.place, ok = file.Contexts[t.context]; !ok {
			return t, noContext(file, t.context)
		}
	}
	list := cmp.Or(a.Flags.Server, a.Getenv("SUPERCLUSTER_SERVER"), t.place.Server, DefaultServer)
	t.servers, t.regions = splitServers(list), regionsOf(list)
	if len(t.servers) == 0 {
		return t, fault.New(fault.Invalid, "no server specified").WithHint("use --server HOST:PORT")
	}
	return t, nil
}

// splitServers returns the addresses in a comma-separated list, without their region names.
func splitServers(list string) (servers []string) {
	for server := range strings.SplitSeq(list, ",") {
		if server = strings.TrimSpace(server); server != "" {
			_, address := failover.Split(server)
			servers = append(servers, address)
		}
	}
	return servers
}

// Settings resolves each setting from the flags, then the environment, then the context.
func (a *App) Settings() (Settings, error) {
	t, err := a.target()
	if err != nil {
		return Settings{}, err
	}
	p := t.place
	s := Settings{
		Servers:   t.servers,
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
	if len(a.members) > 0 {
		s.Servers = slices.Clone(a.members)
	}
	s.named = t.named(s.Servers)
	return s, nil
}

func noContext(file contexts, name string) error {
	return missingContext(file, name, "create it with `supercluster context add "+name+" --server HOST:PORT`")
}

// missingContext suggests a similar name if there is one, and otherwise gives the hint.
func missingContext(file contexts, name, hint string) error {
	known := slices.Sorted(maps.Keys(file.Contexts))
	e := fault.New(fault.NotFound, "context %q does not exist", name)
	if near := config.Nearest(name, known); near != "" {
		return e.WithHint("did you mean %q?", near)
	}
	return e.WithHint("%s", hint)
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
	data, err := inputfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return file, nil
	}
	if err == nil {
		if flaw := syntax.Flaw(data); flaw != nil {
			err = flaw
		} else if data, err = syntax.Canonical(data); err == nil {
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
	return writePrivate(path, "context file", file)
}

// writePrivate atomically replaces a YAML file with one of mode 0600.
func writePrivate(path, what string, content any) error {
	data, err := yaml.Marshal(content)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode the %s", what)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot create the directory for the %s", what)
	}
	next, err := NewSecretFile(path + "." + rand.Text()[:8])
	if err != nil {
		return err
	}
	defer next.Close()
	if err := next.WriteAs(path, string(data)); err != nil {
		return fault.Wrap(fault.Invalid, errors.Unwrap(err), "cannot write the %s", what)
	}
	return nil
}

func (a *App) contextCommand() *cobra.Command {
	return Group("context", "Manage named server connection settings", `  supercluster context add prod --server n1:8502,n2:8502 --ca ca.pem --cert me.pem --key me.key
  supercluster context use prod`, a.contextAddCommand(), a.contextListCommand(), a.contextGetCommand(), a.contextDeleteCommand(), a.contextUseCommand())
}

func (a *App) contextAddCommand() *cobra.Command {
	return &cobra.Command{
		Use: "add NAME", Short: "Save --server, --tenant, --namespace, the TLS flags and the token flags as a context; the first context becomes the current one",
		Long: `Save --server, --tenant, --namespace, the TLS flags and the token flags as a context. The first context becomes the
current one. An existing context of the same name is replaced, including its token and its login.

--token and --token-file - save the token itself; --token-file FILE saves the path. The token is sent only to the
servers of the context.`,
		Example: `  supercluster context add prod --server n1:8502,n2:8502 --ca ca.pem --cert me.pem --key me.key
  supercluster context add shop --server n1:8502,n2:8502 --ca ca.pem -t shop --token-file shop.token`,
		Args: Args(1, 1),
		RunE: func(_ *cobra.Command, args []string) error { return a.addContext(args[0]) },
	}
}

func (a *App) addContext(name string) error {
	if name == "" {
		return fault.Field("NAME", "is empty")
	}
	p, err := a.flagPlace()
	if err != nil {
		return err
	}
	secret, err := a.flagCredential(name, p)
	if err != nil {
		return err
	}
	file, err := a.readContexts()
	if err != nil {
		return err
	}
	if err := a.updateCredentials(func(saved *credentials) { saved.replace(secret) }); err != nil {
		return err
	}
	if file.Contexts == nil {
		file.Contexts = map[string]place{}
	}
	file.Contexts[name] = p
	file.Current = cmp.Or(file.Current, name)
	if err := a.writeContexts(file); err != nil {
		return err
	}
	a.Say("context %s added", name)
	return nil
}

// flagPlace returns the context that the flags describe.
func (a *App) flagPlace() (p place, err error) {
	if a.Flags.Server == "" {
		return p, fault.New(fault.Invalid, "a context requires a server").WithHint("specify --server HOST:PORT")
	}
	for _, server := range splitServers(a.Flags.Server) {
		if err := checkServer(server); err != nil {
			return p, err
		}
	}
	p = place{Server: a.Flags.Server, Tenant: a.Flags.tenant, Namespace: a.Flags.Namespace, CA: a.Flags.ca, Cert: a.Flags.cert, Key: a.Flags.key}
	for _, path := range []*string{&p.CA, &p.Cert, &p.Key} {
		if *path != "" && err == nil {
			*path, err = absolutePath(*path)
		}
	}
	return p, err
}

// absolutePath expands a path for a context, which is used from any directory.
func absolutePath(given string) (string, error) {
	path, err := config.Path(given)
	if err != nil {
		return "", err
	}
	if path, err = filepath.Abs(path); err != nil {
		return "", fault.Wrap(fault.Invalid, err, "cannot resolve %s to an absolute path", given)
	}
	return path, nil
}

func (a *App) contextListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List contexts", Example: "  supercluster context list", Args: Args(0, 0),
		RunE: a.showContexts,
	}
}

func (a *App) contextGetCommand() *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show a context", Example: "  supercluster context get prod -o yaml", Args: Args(1, 1),
		RunE: a.showContexts,
	}
}

// showContexts prints the context that the argument names, or all contexts.
func (a *App) showContexts(_ *cobra.Command, args []string) error {
	file, err := a.readContexts()
	if err != nil {
		return err
	}
	var printed any = file
	names := slices.Sorted(maps.Keys(file.Contexts))
	if len(args) > 0 {
		if !slices.Contains(names, args[0]) {
			return noContext(file, args[0])
		}
		names, printed = args, file.Contexts[args[0]]
	}
	saved, err := a.readCredentials()
	if err != nil {
		return err
	}
	t := Table{Header: []string{"", "NAME", "SERVER", "TENANT", "NAMESPACE", "TLS"}}
	if len(saved.Credentials) > 0 {
		t.Header = append(t.Header, "CREDENTIAL")
	}
	for _, name := range names {
		p, mark, secure := file.Contexts[name], "", "no"
		if name == file.Current {
			mark = "*"
		}
		if p.CA != "" || p.Cert != "" {
			secure = "yes"
		}
		t.Add(mark, name, p.Server, cmp.Or(p.Tenant, "default"), cmp.Or(p.Namespace, "default"), secure, saved.ofContext(name).kind())
	}
	return a.PrintPlain(printed, &t)
}

func (a *App) contextDeleteCommand() *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a context with its saved token and login, without revoking them",
		Example: "  supercluster context delete staging", Args: Args(1, 1),
		RunE: func(_ *cobra.Command, args []string) error { return a.deleteContext(args[0]) },
	}
}

func (a *App) deleteContext(name string) error {
	file, err := a.readContexts()
	if err != nil {
		return err
	}
	if _, ok := file.Contexts[name]; !ok {
		return missingContext(file, name, "list the contexts with `supercluster context ls`")
	}
	if err := a.updateCredentials(func(saved *credentials) { saved.remove(name) }); err != nil {
		return err
	}
	delete(file.Contexts, name)
	if file.Current == name {
		file.Current = ""
		a.Remark("warning: no context is current now, so the server defaults to %s; select one with `supercluster context use`", DefaultServer)
	}
	if err := a.writeContexts(file); err != nil {
		return err
	}
	a.Say("context %s deleted", name)
	return nil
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
