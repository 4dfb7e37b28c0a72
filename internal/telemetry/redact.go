package telemetry

import (
	"io"

	"supercluster/internal/security/redact"
)

// redacted removes tokens and JWTs from log lines. Clients can put them into any text that is logged,
// such as a host name or the ID of a proxy.
type redacted struct{ to io.Writer }

func (r redacted) Write(line []byte) (int, error) {
	if _, err := r.to.Write([]byte(redact.All(string(line)))); err != nil {
		return 0, err
	}
	return len(line), nil
}
