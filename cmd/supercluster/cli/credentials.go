package cli

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	"sigs.k8s.io/yaml"

	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/inputfile"
	"supercluster/internal/base/syntax"
)

// credentials is the file of saved tokens. It is separate from the context file, which commands print.
type credentials struct {
	Credentials []credential `json:"credentials"`
}

// credential holds the tokens of a context, or the login for servers that have no context. They are
// sent only to Servers.
type credential struct {
	Context   string   `json:"context,omitempty"`
	Servers   []string `json:"servers"`
	Token     string   `json:"token,omitempty"`
	TokenFile string   `json:"token_file,omitempty"`
	Login     string   `json:"login,omitempty"`
}

// covers reports whether every server is in a list.
func covers(list, servers []string) bool {
	return !slices.ContainsFunc(servers, func(s string) bool { return !slices.Contains(list, s) })
}

// find returns the credential for a target: that of its context, or else that of its servers. It
// returns nil if there is none.
func (file *credentials) find(t target) *credential {
	for _, context := range []string{t.context, ""} {
		for i := range file.Credentials {
			if c := &file.Credentials[i]; c.Context == context && covers(c.Servers, t.servers) {
				return c
			}
		}
	}
	return nil
}

// ofContext returns the credential of a context, or the zero value.
func (file *credentials) ofContext(name string) credential {
	if i := slices.IndexFunc(file.Credentials, func(c credential) bool { return c.Context == name }); i >= 0 && name != "" {
		return file.Credentials[i]
	}
	return credential{}
}

// replace stores the credential of a context in place of the previous one.
func (file *credentials) replace(c credential) {
	file.remove(c.Context)
	file.Credentials = append(file.Credentials, c)
}

// remove removes the credential of a context.
func (file *credentials) remove(context string) {
	file.Credentials = slices.DeleteFunc(file.Credentials, func(c credential) bool { return c.Context == context })
}

// kind describes a credential without revealing it.
func (c credential) kind() string {
	switch {
	case c.Login != "":
		return "login"
	case c.Token != "":
		return "token"
	case c.TokenFile != "":
		return "file"
	default:
		return ""
	}
}

// savedToken returns the saved login or the token of the context, or nil if there is neither.
func (a *App) savedToken() (client.TokenSource, error) {
	t, file, err := a.readTarget()
	if err != nil {
		return nil, err
	}
	c := file.find(t)
	switch {
	case c == nil:
		if withheld := file.ofContext(t.context); withheld.kind() != "" {
			a.Remark("warning: the token of context %s is not sent, because it was saved for %s", t.context, strings.Join(withheld.Servers, ","))
		}
		return nil, nil
	case c.kind() == "file":
		return a.fileToken("the token file of context "+c.Context, c.TokenFile)
	}
	reader := *a // the source outlives changes to the App
	return renewing(cmp.Or(c.Login, c.Token), func() (string, error) {
		file, err := reader.readCredentials()
		if c := file.find(t); c != nil {
			return cmp.Or(c.Login, c.Token), nil
		}
		return "", err
	}), nil
}

func (a *App) readTarget() (target, credentials, error) {
	t, err := a.target()
	if err != nil {
		return t, credentials{}, err
	}
	file, err := a.readCredentials()
	return t, file, err
}

// SavedLogin returns the token that SaveLogin stored for the current context or servers, or "".
func (a *App) SavedLogin() (string, error) {
	t, file, err := a.readTarget()
	if c := file.find(t); c != nil {
		return c.Login, nil
	}
	return "", err
}

// SaveLogin stores the token of a login for the current context. If there is no context, or if the
// command uses other servers than the context, it stores it for those servers. A login takes
// precedence over the token of the context.
func (a *App) SaveLogin(token string) error {
	if err := client.CheckToken(token); err != nil {
		return err
	}
	t, err := a.target()
	if err != nil {
		return err
	}
	return a.updateCredentials(func(file *credentials) {
		own, saved := splitServers(t.place.Server), file.find(t)
		switch inContext := t.context != "" && covers(own, t.servers); {
		case saved != nil && (saved.Context != "" || !inContext):
			saved.Login = token
		case inContext:
			file.replace(credential{Context: t.context, Servers: own, Login: token})
		default:
			file.Credentials = append(file.Credentials, credential{Servers: t.servers, Login: token})
		}
	})
}

// ForgetLogin removes the token that SavedLogin returns, if there is one. It does not revoke it.
func (a *App) ForgetLogin() error {
	t, file, err := a.readTarget()
	if err != nil || file.find(t) == nil {
		return err
	}
	return a.updateCredentials(func(file *credentials) {
		if c := file.find(t); c != nil {
			c.Login = ""
		}
	})
}

// flagCredential returns the credential that --token or --token-file gives to a new context.
func (a *App) flagCredential(context string, p place) (c credential, err error) {
	c = credential{Context: context, Servers: splitServers(p.Server)}
	switch file := a.Flags.tokenFile; {
	case a.Flags.token != "":
		c.Token, err = parseToken("--token", a.Flags.token)
	case file == "-":
		var source client.TokenSource
		if source, err = a.fileToken("--token-file", file); err == nil {
			c.Token, err = source()
		}
	case file != "":
		if file, err = tokenPath("--token-file", file); err == nil {
			c.TokenFile, err = absolutePath(file)
		}
	default:
		return c, nil
	}
	if err == nil && p.CA == "" && p.Cert == "" {
		err = checkPlaintext(c.Servers...)
	}
	return c, err
}

// checkPlaintext fails if a token would leave this machine when it is sent to servers without TLS.
func checkPlaintext(servers ...string) error {
	for _, server := range servers {
		if !client.IsLoopback(server) {
			return fault.New(fault.Invalid, "a token is not sent to %s without TLS, because that is not a loopback address", server).
				WithHint("specify the server's CA with --ca")
		}
	}
	return nil
}

func (a *App) credentialsPath() (string, error) {
	path, err := a.contextPath()
	return filepath.Join(filepath.Dir(path), "credentials.yaml"), err
}

func (a *App) readCredentials() (credentials, error) {
	var file credentials
	path, err := a.credentialsPath()
	if err != nil {
		return file, nil // without a home directory, nothing is saved
	}
	data, err := inputfile.Read(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return file, nil
	case err != nil:
		return file, fault.Wrap(fault.Invalid, err, "cannot read the credentials file")
	}
	if data, err = syntax.Canonical(data); err != nil || yaml.Unmarshal(data, &file) != nil { // these errors may quote a token
		return credentials{}, fault.New(fault.Invalid, "the credentials file %s is malformed", path).
			WithHint("delete it, then log in or add the contexts again")
	}
	return file, nil
}

// updateCredentials changes the credentials file under a lock, so that concurrent commands do not
// lose each other's tokens.
func (a *App) updateCredentials(change func(*credentials)) error {
	path, err := a.credentialsPath()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot create the directory for the credentials file")
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot open the directory of the credentials file")
	}
	defer func() { _ = dir.Close() }()
	_ = unix.Flock(int(dir.Fd()), unix.LOCK_EX) // some network file systems cannot lock a directory
	file, err := a.readCredentials()
	if err != nil {
		return err
	}
	change(&file)
	file.Credentials = slices.DeleteFunc(file.Credentials, func(c credential) bool { return c.kind() == "" })
	if len(file.Credentials) > 0 {
		return writePrivate(path, "credentials file", file)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.Invalid, err, "cannot remove the credentials file")
	}
	return nil
}
