package operate

import (
	"crypto/rand"
	"os"

	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/roster"
)

// newTokenFile makes a file beside path that keepAs moves there. An earlier token may be overwritten, so that the command can be run
// again; nothing else may.
func newTokenFile(path string) (*cli.SecretFile, error) {
	if err := notURL("--out", path); err != nil {
		return nil, err
	}
	if info, err := os.Lstat(path); err == nil {
		var text []byte
		if info.Mode().IsRegular() && info.Size() <= roster.MaxTokenBytes {
			text, _ = os.ReadFile(path) // what can not be read is no token
		}
		if _, err := roster.ParseToken(string(text)); err != nil {
			return nil, fault.Field("--out", "%s already exists and is not a join token", path).WithHint("specify a new file")
		}
	}
	return cli.NewSecretFile(path + "." + rand.Text()[:8])
}
