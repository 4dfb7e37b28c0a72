package nginx

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/internal/base/textfile"
	"supercluster/migrate/conversion"
)

// A source finds and reads the files of a configuration.
type source struct {
	conversion.Options
	main  string
	dump  dump
	bytes int // read so far
	// sealed hides all files that are not in the dump.
	sealed bool
	// secrets holds the words of the substituted variables that seem to be passwords or keys.
	secrets []string
}

// configurationDirectories are the places where distributions keep nginx.conf.
var configurationDirectories = []string{
	"/etc/nginx/", "/usr/local/nginx/conf/", "/usr/local/etc/nginx/", "/usr/local/openresty/nginx/conf/", "/opt/homebrew/etc/nginx/",
}

// find returns the files that a path or a glob in the configuration refers to. Without a root, a copy
// of the configuration directory takes precedence over the directory on this machine.
func (s *source) find(name string) []string {
	if found := s.dump.find(name); len(found) > 0 || s.sealed || len(s.dump.files) > 0 && isGlob(name) {
		return found
	}
	beside := func(relative string) []string {
		// A fragment is usually one level below the directory of nginx.conf.
		for _, dir := range []string{filepath.Dir(s.main), filepath.Join(filepath.Dir(s.main), "..")} {
			if found := s.glob(dir, relative); len(found) > 0 || filepath.Base(s.main) == "nginx.conf" {
				return found
			}
		}
		return nil
	}
	if !filepath.IsAbs(name) {
		if found := beside(name); len(found) > 0 || s.Root == "" {
			return found
		}
		return s.glob(s.Root, configurationDirectories[0]+name)
	}
	for _, dir := range configurationDirectories {
		if relative, ok := strings.CutPrefix(name, dir); ok && s.Root == "" {
			if found := beside(relative); len(found) > 0 && !slices.Contains(found, filepath.Clean(s.main)) {
				return found
			}
		}
	}
	return s.glob(s.Root, filepath.Clean(name))
}

func isGlob(name string) bool { return strings.ContainsAny(name, "*?[") }

var globQuoter = strings.NewReplacer("*", `\*`, "?", `\?`, "[", `\[`, `\`, `\\`)

func (s *source) glob(dir, name string) []string {
	found, _ := filepath.Glob(filepath.Join(globQuoter.Replace(dir), name)) // a malformed pattern matches nothing
	return slices.DeleteFunc(found, func(file string) bool {
		return strings.HasPrefix(filepath.Base(file), ".") && !strings.HasPrefix(filepath.Base(name), ".")
	})
}

// resolve follows symbolic links with absolute targets inside the root, such as those in sites-enabled.
func (s *source) resolve(file string) string {
	for i := 0; i < maxDepth && s.Root != ""; i++ {
		target, err := os.Readlink(file)
		if err != nil || !filepath.IsAbs(target) || strings.HasPrefix(target, filepath.Clean(s.Root)+"/") {
			break
		}
		file = filepath.Join(s.Root, target)
	}
	return file
}

var errTooLarge = errors.New("the files of the configuration exceed " + fault.Size(maxBytes) + " in total")

// read returns the text of a file. Only the main file can be a pipe.
func (s *source) read(file string) (string, error) {
	if text, ok := s.dump.files[file]; ok {
		delete(s.dump.unread, file)
		return text, nil
	}
	if file != s.main {
		file = s.resolve(file)
		if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
			return "", errors.New("not a regular file")
		}
	}
	f, err := os.Open(file)
	if err != nil {
		return "", conversion.WithoutPath(err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, int64(maxBytes-s.bytes)+1))
	if err != nil {
		return "", conversion.WithoutPath(err)
	}
	if s.bytes += len(data); s.bytes > maxBytes {
		return "", errTooLarge
	}
	return string(textfile.Decode(data)), nil
}

// data returns the text of a file that a directive names, such as a CA certificate.
func (s *source) data(name string) (string, bool) {
	found := s.find(name)
	if len(found) != 1 || isGlob(name) {
		return "", false
	}
	text, err := s.read(found[0])
	return text, err == nil
}

var (
	// environmentName matches what is an environment variable by convention.
	environmentName = lazy.Regexp(`\$\{[A-Z][A-Z0-9_]*\}|\$[A-Z][A-Z0-9_]*\b`)
	oneLine         = strings.NewReplacer("\r", "", "\n", " ")
)

// substitute replaces the environment variables that are set, as envsubst does in the NGINX image.
// It never replaces a variable of NGINX itself.
func (s *source) substitute(text string) (string, error) {
	var b strings.Builder
	for {
		at := strings.IndexByte(text, '$')
		if at < 0 {
			return b.String() + text, nil
		}
		b.WriteString(text[:at])
		written, name, fallback := reference(text[at:])
		text = text[at+len(written):]
		value, isSet := "", false
		if s.Env != nil && name != "" {
			value, isSet = s.Env(name)
		}
		switch isSet = isSet && !isBuiltIn(name); {
		case fallback != "" && (!isSet || value == "" && fallback[0] == ':'):
			_, value, _ = strings.Cut(fallback, "-")
		case !isSet:
			value = written
		}
		if isSet && conversion.IsSecretName(name) {
			s.noteSecret(value)
		}
		if s.bytes += max(0, len(value)-len(written)); s.bytes > maxBytes {
			return "", errTooLarge
		}
		b.WriteString(oneLine.Replace(value))
	}
}

func (s *source) noteSecret(value string) {
	const shortest, most = 4, 256
	for word := range strings.FieldsSeq(value) {
		if word = unescaper.Replace(word); len(word) >= shortest && len(s.secrets) < most && !slices.Contains(s.secrets, word) {
			s.secrets = append(s.secrets, word)
		}
	}
}

// withoutSecrets hides the values of environment variables that seem to be passwords or keys.
func (s *source) withoutSecrets(words []string) []string {
	words = slices.Clone(words)
	for _, secret := range s.secrets {
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], secret, hidden)
		}
	}
	return words
}

// shown returns a path as the report shows it.
func (s *source) shown(name string) string { return s.withoutSecrets([]string{name})[0] }

// unreadable records the manual step of a directive whose file is of no use. If the file is absent, it is one to copy.
func (c *converter) unreadable(n *node, kind conversion.FileKind, name, todo string) {
	if name != "" && !strings.Contains(name, "$") && len(c.find(name)) == 0 {
		c.result.Lacks(n.Directive, kind, c.shown(name), "%s", todo)
	} else {
		n.Manual("%s", todo)
	}
}

// reference reads `$NAME`, `${NAME}` or `${NAME:-default}` at the start of a text. fallback includes the `:-` or `-`.
func reference(text string) (written, name, fallback string) {
	inner, isBraced := strings.CutPrefix(text[1:], "{")
	rest := strings.TrimLeftFunc(inner, func(c rune) bool { return c == '_' || c < utf8.RuneSelf && (unicode.IsLetter(c) || unicode.IsDigit(c)) })
	if name = inner[:len(inner)-len(rest)]; name == "" || name[0] <= '9' {
		return "$", "", ""
	}
	if !isBraced {
		return text[:1+len(name)], name, ""
	}
	end := strings.IndexAny(rest, "{}\n")
	if end < 0 || rest[end] != '}' || end > 0 && !strings.HasPrefix(strings.TrimPrefix(rest, ":"), "-") {
		return "$", "", ""
	}
	return text[:len("${}")+len(name)+end], name, rest[:end]
}
