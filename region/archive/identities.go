package archive

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"

	"filippo.io/age"

	"supercluster/internal/base/fault"
)

const identityPrefix = "AGE-SECRET-KEY-"

// Identities reads a file with private keys of age; none for an empty path.
func Identities(path string) ([]age.Identity, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, errors.Unwrap(err), "cannot read the --age-key file") // not the path: it may be the key itself
	}
	defer f.Close()
	return ReadIdentities(f, path)
}

// ReadIdentities reads private keys of age. Errors mention name, and never show a key.
func ReadIdentities(r io.Reader, name string) (all []age.Identity, err error) {
	const hint = "specify a file created by `supercluster backup keygen` or `age-keygen`"
	lines, err := readLines(r)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot read the --age-key file")
	}
	for i, line := range lines {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		// The encoding of keys ignores case.
		keys, err := age.ParseIdentities(strings.NewReader(strings.ToUpper(line)))
		if err != nil {
			return nil, fault.New(fault.Invalid, "%s is not a valid age private key file: line %d %s", name, i+1, identityFlaw(line)).WithHint(hint)
		}
		all = append(all, keys...)
	}
	if len(all) == 0 {
		return nil, fault.New(fault.Invalid, "%s is not a valid age private key file: it contains only comments and empty lines", name).WithHint(hint)
	}
	return all, nil
}

// identityFlaw says why a line is not a private key.
func identityFlaw(line string) string {
	upper := strings.ToUpper(line)
	foreign := strings.IndexFunc(line, func(r rune) bool {
		return r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-'
	})
	switch {
	case strings.HasPrefix(line, "age1"), strings.HasPrefix(line, "Public key:"):
		return "is a public key, which cannot decrypt"
	case strings.HasPrefix(line, ageMagic), strings.Contains(line, "BEGIN AGE ENCRYPTED FILE"):
		return "starts an encrypted file; decrypt the file with `age -d` and pipe it to --age-key -"
	case strings.HasPrefix(line, "-----BEGIN"), strings.HasPrefix(line, "ssh-"), strings.HasPrefix(upper, "AGE-PLUGIN-"):
		return "is an SSH, PEM or plugin key, which is not supported"
	case strings.HasPrefix(line, "```"):
		return "is a Markdown code fence"
	case !strings.Contains(upper, identityPrefix):
		return "is neither a comment nor a key that starts with " + identityPrefix
	case foreign >= 0:
		return fmt.Sprintf("contains %#U; a key must be on a line by itself", []rune(line[foreign:])[0])
	default:
		return "is truncated, wrapped or mistyped: the checksum of the key does not match"
	}
}
