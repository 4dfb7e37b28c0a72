package tlsfiles

import (
	"fmt"
	"os"

	"supercluster/internal/base/fileowner"
)

// Exposed warns of a private key that others than its server can read. A group may read a key that is root's or another user's:
// so keys reach servers from a Kubernetes secret with an fsGroup, or from the folder of a machine's certificates.
func Exposed(keyPath string) (warnings []string) {
	info, err := os.Stat(keyPath)
	if err != nil {
		return nil // reading it says what is wrong
	}
	mode := info.Mode().Perm()
	user, _, known := fileowner.Of(info)
	needless := known && user != 0 && user == os.Geteuid()
	who := ""
	switch {
	case mode&0o004 != 0:
		who = "every user on this machine"
	case mode&0o040 != 0 && needless:
		who = "its group"
	default:
		return nil
	}
	return []string{fmt.Sprintf("%s has mode %04o: %s can read this private key (run chmod 600, or set defaultMode: 0400 on the Kubernetes secret)", keyPath, mode, who)}
}
