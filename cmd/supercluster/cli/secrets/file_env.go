package secrets

import (
	"strings"

	"supercluster/internal/base/lazy"
	"supercluster/internal/base/syntax"
)

var (
	envAssignment = lazy.Regexp(`^[ \t]*(?:export[ \t]+)?([\pL\pN_.-]+)[ \t]*=`)
	envQuoted     = lazy.Regexp(`^[ \t]*("(?:[^"\\]|\\(?s:.))*"|'[^']*')[ \t]*(?:#.*)?(?:\n|$)`)
	envComment    = lazy.Regexp(`[ \t]#.*`)
	envVariable   = lazy.Regexp(`(^|[^\\])\$[{(A-Za-z_]`)
	envEscapes    = strings.NewReplacer(`\n`, "\n", `\r`, "\r", `\t`, "\t", `\"`, `"`, `\\`, `\`, `\$`, `$`)
)

// parseEnv reads the NAME=VALUE lines of a .env file. It does not expand variables.
func (f *fieldFile) parseEnv(text string) error {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	for line := 1; text != ""; {
		text = strings.TrimPrefix(text, syntax.Mark) // of a file that was appended
		rest, err := f.parseEnvEntry(line, text)
		if err != nil {
			return err
		}
		line, text = line+strings.Count(text[:len(text)-len(rest)], "\n"), rest
	}
	return nil
}

// parseEnvEntry reads the assignment, comment or empty line at the start of a text.
func (f *fieldFile) parseEnvEntry(line int, text string) (rest string, err error) {
	first, rest, _ := strings.Cut(text, "\n")
	if trimmed := strings.TrimSpace(first); trimmed == "" || trimmed[0] == '#' {
		return rest, nil
	}
	m := envAssignment().FindStringSubmatch(first)
	if m == nil {
		return "", lineError(line, "expected NAME=VALUE: quote a value that has several lines, or use FIELD=@FILE to store a whole file")
	}
	name, value := m[1], strings.Trim(envComment().ReplaceAllString(first[len(m[0]):], ""), " \t")
	switch {
	case isEncoded(name, value):
		return "", lineError(line, `this looks like a value without a field name: use FIELD=@FILE to store a whole file, or NAME="" for an empty value`)
	case strings.IndexAny(value, "\u201c\u201d\u201e\u2018\u2019\u00a0`") == 0:
		return "", lineError(line, "the value starts with a typographic quote, a backtick or a no-break space: use straight quotes")
	case strings.IndexAny(value, `"'`) != 0:
		f.noteVariables(line, value)
		return rest, f.add(line, name, value)
	}
	quoted := envQuoted().FindStringSubmatch(text[len(m[0]):])
	if quoted == nil {
		return "", lineError(line, "the closing quote is missing, or text follows it")
	}
	if value = quoted[1][1 : len(quoted[1])-1]; quoted[1][0] == '"' {
		f.noteVariables(line, value)
		value = envEscapes.Replace(value)
	}
	return text[len(m[0])+len(quoted[0]):], f.add(line, name, value)
}

func (f *fieldFile) noteVariables(line int, value string) {
	if envVariable().MatchString(value) {
		f.warn(line, "variables are not expanded, so $ is stored as written; use single quotes if that is intended")
	}
}
