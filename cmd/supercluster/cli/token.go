package cli

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"supercluster/client"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
	"supercluster/internal/base/textfile"
	"supercluster/internal/security/redact"
	"supercluster/node/config"
	"supercluster/registry/rbac"
)

// maxTokenFile limits what is read from a token file. The token itself has a lower limit.
const maxTokenFile = 128 << 10

// tokenState is shared by an App and its copies, which may run concurrently.
type tokenState struct {
	mu sync.Mutex
	// resolved is set once source and err are final. A pipe can be read only once.
	resolved bool
	source   client.TokenSource
	err      error
}

// checkTokenFlags rejects an empty token flag. A script with an unset variable would otherwise run
// with other credentials, or as an operator on loopback.
func checkTokenFlags(cmd *cobra.Command) error {
	flags := cmd.Root().PersistentFlags() // `join` has its own --token-file
	for _, name := range []string{"token", "token-file"} {
		if flags.Changed(name) && flags.Lookup(name).Value.String() == "" {
			return fault.Field("--"+name, "is empty").WithHint("specify a value, or omit the flag")
		}
	}
	return nil
}

// WithoutToken returns a copy of the App that sends no token.
func (a *App) WithoutToken() *App { return a.withSource(nil) }

// WithToken returns a copy of the App that sends this token, regardless of flags and variables.
func (a *App) WithToken(token string) *App { return a.withSource(client.StaticToken(token)) }

func (a *App) withSource(source client.TokenSource) *App {
	other := *a
	other.token = &tokenState{resolved: true, source: source}
	return &other
}

// TokenSource returns the source of the token to send, or nil if there is none. The order is
// --token or --token-file, SUPERCLUSTER_TOKEN, SUPERCLUSTER_TOKEN_FILE, a saved login, and the
// token of the context.
func (a *App) TokenSource() (client.TokenSource, error) {
	s := a.token
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.resolved {
		s.source, s.err = a.findToken()
		s.resolved = true
	}
	return s.source, s.err
}

// TokenOverride returns the flag or variable that takes precedence over a saved login, or "".
func (a *App) TokenOverride() string {
	origin, _, _ := a.explicitToken()
	return origin
}

// explicitToken returns the first flag or variable that specifies a token, and its value.
func (a *App) explicitToken() (origin, value string, isFile bool) {
	for _, o := range []struct {
		origin, value string
		isFile        bool
	}{
		{"--token", a.Flags.token, false},
		{"--token-file", a.Flags.tokenFile, true},
		{"SUPERCLUSTER_TOKEN", a.Getenv("SUPERCLUSTER_TOKEN"), false},
		{"SUPERCLUSTER_TOKEN_FILE", a.Getenv("SUPERCLUSTER_TOKEN_FILE"), true},
	} {
		if o.value != "" {
			return o.origin, o.value, o.isFile
		}
	}
	return "", "", false
}

func (a *App) findToken() (client.TokenSource, error) {
	switch origin, value, isFile := a.explicitToken(); {
	case isFile:
		return a.fileToken(origin, value)
	case origin != "":
		token, err := parseToken(origin, value)
		return client.StaticToken(token), err
	case a.Flags.cert != "":
		return nil, nil // the server would ignore the certificate that the user asked for
	default:
		return a.savedToken()
	}
}

// parseToken removes the white space around a token, and checks that it can be sent.
func parseToken(origin, text string) (string, error) {
	token := strings.TrimSpace(textfile.Decode(text))
	if err := client.CheckToken(token); err != nil {
		return "", fault.Field(origin, "%s", errtext.Of(err)).
			WithHint("specify only the token, as `supercluster token create` prints it")
	}
	return token, nil
}

// fileToken returns the token in a file, or on the standard input for -. A regular file is read
// again for each call.
func (a *App) fileToken(origin, path string) (client.TokenSource, error) {
	if path == "-" {
		data, err := a.ReadFile(path)
		if err != nil {
			return nil, err
		}
		token, err := decodeToken(origin, data)
		return client.StaticToken(token), err
	}
	path, err := tokenPath(origin, path)
	if err != nil {
		return nil, err
	}
	token, err := readTokenFile(origin, path)
	if err != nil {
		return nil, err
	}
	return renewing(token, func() (string, error) {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			return "", err
		}
		return readTokenFile(origin, path)
	}), nil
}

// tokenPath expands the path of a token file. It rejects a token, which errors would otherwise
// print as a path.
func tokenPath(origin, path string) (string, error) {
	if redact.Tokens(path) != path || strings.HasPrefix(path, "scj1_") || isJWT(path) {
		return "", fault.Field(origin, "is a token, but must be the path of a file").
			WithHint("pass a token in SUPERCLUSTER_TOKEN or with --token")
	}
	if scheme := urlScheme.FindString(path); scheme != "" {
		return "", CheckLocalPath(origin, path)
	}
	return config.Path(path)
}

func isJWT(text string) bool { return strings.HasPrefix(text, "eyJ") && strings.Count(text, ".") == 2 }

func readTokenFile(origin, path string) (string, error) {
	var data []byte
	f, err := os.Open(path)
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(f, maxTokenFile))
		_ = f.Close() // it was only read
	}
	if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	if err != nil {
		return "", fault.Field(origin, "cannot read %s: %v", path, err)
	}
	return decodeToken(origin, data)
}

func decodeToken(origin string, data []byte) (string, error) {
	text, err := syntax.Text(data)
	if err != nil {
		return "", fault.Field(origin, "%v", err)
	}
	return parseToken(origin, string(text))
}

// renewing returns a source that calls read for each use. It keeps the previous token while read
// returns no complete one, as happens while a file is being rewritten.
func renewing(token string, read func() (string, error)) client.TokenSource {
	var mu sync.Mutex
	return func() (string, error) {
		mu.Lock()
		defer mu.Unlock()
		if next, err := read(); err == nil && (rbac.CheckToken(next) == nil || isJWT(next) || rbac.IsUUID(next)) {
			token = next
		}
		return token, nil
	}
}
