package client

import (
	"io"
	"os"
	"strings"
	"sync"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/internal/security/redact"
)

// TokenFile returns a TokenSource that reads a file for each call and each connection, so that the
// token can be replaced while the program runs. White space around the token is ignored. While the
// file is empty, as it is when it is being rewritten, the previous token is used.
func TokenFile(path string) TokenSource {
	var mu sync.Mutex
	var previous string
	return func() (string, error) {
		mu.Lock()
		defer mu.Unlock()
		token, err := readToken(path)
		if err == nil && token == "" && previous != "" {
			return previous, nil
		}
		if err == nil {
			err = CheckToken(token)
		}
		if err != nil { // the path is redacted in case it is the token itself
			return "", fault.Wrap(fault.Invalid, withoutPath(err), "cannot use the token file %s", redact.All(path))
		}
		previous = token
		return token, nil
	}
}

func readToken(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, 4*maxToken))
	return strings.TrimSpace(string(textfile.Decode(data))), err
}
