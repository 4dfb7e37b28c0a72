package operate

import (
	"supercluster/internal/base/fault"
	"supercluster/region/archive"
)

// standardStream stands for the standard input or output in place of a path.
const standardStream = "-"

// notURL rejects a URL where only a local path works. The error does not repeat the URL, which may
// contain a password.
func notURL(field, path string) error {
	if archive.LooksLikeURL(path) {
		return fault.Field(field, "must be a local path, not a URL").WithHint("specify a file or directory on this machine")
	}
	return nil
}

// CheckConfigPath rejects values of --config that do not name a local file.
func CheckConfigPath(path string) error {
	if path == standardStream {
		return fault.Field("--config", "must be a path, not -").WithHint("specify the node's configuration file")
	}
	return notURL("--config", path)
}
