package traffic

import (
	"regexp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// readSecret reads a file with one line.
func readSecret(a *cli.App, file string) (string, error) {
	text, err := a.ReadLines(file)
	if text = strings.TrimRight(text, "\n"); err == nil && (text == "" || strings.ContainsAny(text, "\n\x00")) {
		return "", fault.Field("--file", "must contain exactly one line of text").WithHint("put only the secret in the file")
	}
	return text, err
}

var notInLabel = regexp.MustCompile(`[^a-z0-9]+`)

func parseHtpasswd(file, text string) (all []*pb.Consumer, err error) {
	lineOf := map[string]int{}
	for n, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		parts := strings.Split(line, ":") // NGINX allows a comment as the third
		if len(parts) < 2 || parts[1] == "" {
			return nil, fault.New(fault.Invalid, "%s:%d is not USER:HASH", file, n+1)
		}
		m := &pb.Consumer{Name: strings.Trim(notInLabel.ReplaceAllString(strings.ToLower(parts[0]), "-"), "-"), Username: parts[0], PasswordHash: parts[1]}
		const byHand = "remove the line, and apply a consumer with a different name and this user's username and password_hash"
		if m.GetName() == "" {
			return nil, fault.New(fault.Invalid, "%s:%d: cannot derive a consumer name: the user name has no ASCII letter or digit", file, n+1).WithHint(byHand)
		}
		if err := registry.CheckWrite(m); err != nil {
			return nil, fault.Wrap(fault.Invalid, err, "%s:%d", file, n+1)
		}
		if first, twice := lineOf[m.GetName()]; twice {
			return nil, fault.New(fault.Invalid, "%s:%d: the user maps to consumer %q, as does the user on line %d", file, n+1, m.GetName(), first).
				WithHint("remove the duplicate; if it is a different user, " + byHand)
		}
		lineOf[m.GetName()], all = n+1, append(all, m)
	}
	if len(all) == 0 {
		return nil, fault.New(fault.Invalid, "%s contains no users", file)
	}
	return all, nil
}
