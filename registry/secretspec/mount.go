package secretspec

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	// BuiltInMount is the path of the Vault mount that every namespace has.
	BuiltInMount = "secret/"
	// SpareRoot is the folder that has the spare folders of all mounts.
	SpareRoot = "_vault-mounts/"
)

// The starts of the messages of versions. They are stored formats that other releases read too, so they must not be reworded.
const (
	mountMark = "through the Vault mount "
	// ImportMark starts the message of a version that was imported from Vault.
	ImportMark = "imported from Vault: "
)

// SpareFolder returns the folder for the secrets of a mount whose usual names belong to another mount.
func SpareFolder(mount string) string {
	return SpareRoot + url.PathEscape(strings.TrimSuffix(mount, "/")) + "/"
}

// SpareMount returns the mount whose spare folder contains a name, or "".
func SpareMount(name string) string {
	rest, spare := strings.CutPrefix(name, SpareRoot)
	if !spare {
		return ""
	}
	segment, _, _ := strings.Cut(rest, "/")
	path, err := url.PathUnescape(segment)
	if err != nil || path == "" || !strings.HasPrefix(name, SpareFolder(path+"/")) {
		return ""
	}
	return path + "/"
}

// MountMessage returns the message of a version that is written through a mount. WrittenThrough reads it.
func MountMessage(path string) string { return mountMark + path }

// WrittenThrough returns the last mount other than BuiltInMount that the messages of a secret name, or "".
func WrittenThrough(m *pb.Secret) string {
	for _, v := range slices.Backward(m.GetStatus().GetVersions()) {
		if path, marked := strings.CutPrefix(v.GetMessage(), mountMark); marked && strings.HasSuffix(path, "/") {
			return path
		}
	}
	return ""
}

var importMessage = regexp.MustCompile(`^` + ImportMark + `(.+) \(mount [^ ,]*(?:, version [^()]*)?\)$`)

// ImportedFrom returns the path in Vault from which the oldest version of a secret was imported, or "".
func ImportedFrom(m *pb.Secret) string {
	versions := m.GetStatus().GetVersions()
	if len(versions) == 0 {
		return ""
	}
	if match := importMessage.FindStringSubmatch(versions[0].GetMessage()); match != nil {
		return match[1]
	}
	return ""
}

// ClaimedMount returns the mount that a secret says it belongs to, or "" if only its name can tell.
// An old secret has no stored mount, so the messages of its versions stand in for it.
func ClaimedMount(m *pb.Secret) string {
	if m.GetVaultMount() != "" {
		return m.GetVaultMount()
	}
	if path := WrittenThrough(m); path != "" {
		if status := m.GetStatus(); status.GetHome() != "" || len(status.GetHomes()) > 1 || status.GetSupersededFrom() != "" {
			return path
		}
		return "" // this region knows whether it still has that mount
	}
	// An import omits the path of one mount from the names, and BuiltInMount serves those.
	if from := ImportedFrom(m); strings.HasPrefix(from, BuiltInMount) || strings.HasSuffix(from, "/"+m.GetName()) {
		return BuiltInMount
	}
	return ""
}

// SharedMount returns the mount that other regions are told for a secret that BuiltInMount serves by default, so that
// a mount of theirs does not take it. It is empty for a name that is in no folder.
func SharedMount(name string) string {
	if strings.Contains(name, "/") {
		return BuiltInMount
	}
	return ""
}
