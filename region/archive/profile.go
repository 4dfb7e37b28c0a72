package archive

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
)

const maxCredentials = 1 << 20

// profileValues returns the keys of a section that has all required ones.
func profileValues(file, profile string) (map[string]string, error) {
	values, err := readProfile(file, profile)
	if err != nil {
		return nil, fault.New(fault.Invalid, "cannot read the credentials file: %v", err)
	}
	var missing []string
	for _, s := range settings {
		if s.required && values[s.key] == "" {
			missing = append(missing, s.key)
		}
	}
	if len(missing) == 0 {
		return values, nil
	}
	e := fault.New(fault.Invalid, "%s has no section [%s] with endpoint_url, aws_access_key_id and aws_secret_access_key", file, profile)
	if values == nil {
		return nil, e.WithHint("the line [%s] is missing: use the format of ~/.aws/credentials, not CSV, JSON or shell syntax", profile)
	}
	return nil, e.WithHint("the section is missing %s: write each setting as KEY = VALUE on its own line", strings.Join(missing, " and "))
}

var (
	sectionLine = regexp.MustCompile(`^\[ ?(.*?) ?\](?:[#;].*)?$`)
	settingLine = regexp.MustCompile(`^(\w+) ?[=:] ?(.*)$`)
)

// readProfile returns the keys of a section, or nil if the file has no such section. minio-go's
// reader is not used, since it runs the program that credential_process names.
func readProfile(file, profile string) (values map[string]string, err error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	lines, err := readLines(f)
	inside := false
	for _, line := range lines {
		words := strings.Fields(line)
		if comment := slices.IndexFunc(words, func(w string) bool { return w == "#" || w == ";" }); comment >= 0 {
			words = words[:comment] // only as a word: a secret may have these signs
		}
		line = strings.Join(words, " ")
		if strings.HasPrefix(line, "[") {
			m := sectionLine.FindStringSubmatch(line)
			// ~/.aws/config writes [profile NAME].
			if inside = m != nil && (m[1] == profile || m[1] == "profile "+profile); inside && values == nil {
				values = map[string]string{}
			}
		} else if m := settingLine.FindStringSubmatch(line); m != nil && inside {
			values[strings.ToLower(m[1])] = unquoted(m[2])
		}
	}
	return values, err
}

func unquoted(s string) string {
	if len(s) > 1 && s[0] == s[len(s)-1] && (s[0] == '"' || s[0] == '\'') {
		return s[1 : len(s)-1]
	}
	return s
}

var lineEnd = regexp.MustCompile("\r*\n|[\r\u0085\u2028\u2029]")

// readLines reads a file of credentials or keys. It accepts any line ends, and removes byte order
// marks, zero-width characters, the end-of-file mark of DOS, and white space around each line.
func readLines(r io.Reader) ([]string, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxCredentials+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxCredentials {
		return nil, fmt.Errorf("the file is larger than %d bytes", maxCredentials)
	}
	if text, err = syntax.Text(text); err != nil {
		return nil, err
	}
	lines := lineEnd.Split(strings.Map(func(r rune) rune {
		if r == '\x1a' || unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, string(text)), -1)
	for i, line := range lines {
		lines[i] = strings.TrimSpace(line)
	}
	return lines, nil
}
