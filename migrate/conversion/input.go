package conversion

import (
	"errors"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
)

// Invalid returns an error about the input at a position.
func Invalid(at Position, format string, args ...any) *fault.Error {
	return fault.New(fault.Invalid, "%s: "+format, append([]any{at}, args...)...)
}

// WithoutPath removes the operation and the path from an error of the file system.
func WithoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// Unreadable returns the error for an input file that cannot be read.
func Unreadable(file string, err error) *fault.Error {
	return fault.New(fault.Invalid, "cannot read %s: %v", file, WithoutPath(err))
}

// The sources whose files CheckSource tells apart.
const (
	NGINX   = "nginx"
	HAProxy = "haproxy"
)

// CheckSource returns an error if the text of a file is evidently for the other proxy. Most lines
// of NGINX end a statement or start or end a block, and HAProxy has sections instead.
func CheckSource(source, file, text string) error {
	lines, statements, sections := 0, 0, 0
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		lines++
		first := line
		if end := strings.IndexAny(line, " \t"); end >= 0 {
			first = line[:end]
		}
		if rest := strings.TrimRight(line, "} \t"); rest == "" || strings.HasSuffix(rest, ";") || strings.HasSuffix(line, "{") {
			statements++
		} else if slices.Contains([]string{"global", "defaults", "frontend", "backend", "listen"}, first) {
			sections++
		}
	}
	switch {
	case source == HAProxy && sections == 0 && 2*statements > lines:
		return fault.New(fault.Invalid, "%s looks like an NGINX configuration, not one for HAProxy", file).WithHint("use `supercluster import nginx`")
	case source == NGINX && sections > statements && 10*statements < lines && lines > 1:
		return fault.New(fault.Invalid, "%s looks like an HAProxy configuration, not one for NGINX", file).WithHint("use `supercluster import haproxy`")
	}
	return nil
}

var secretName = regexp.MustCompile(`(?i)authorization|passw|secret|token|credential|signature|api[-_]?key|[-_](?:key|auth|pass|pwd)$`)

// IsSecretName reports whether the name of a header, a parameter or an environment variable
// suggests that its value is a password or a key.
func IsSecretName(name string) bool { return secretName.MatchString(name) }
