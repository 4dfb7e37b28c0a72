package replica

import (
	"fmt"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// The status of a secret stores some states only as markers in the texts of its problems. The markers are part of the stored
// form: backups and the nodes of the previous release have them too. Do not reword them, and read them only in this file.
const (
	hidesText       = "it hides the secret of the same name from region "
	hiddenMountText = "; the hidden secret belongs to the Vault mount %q"
	shadowedText    = "the Vault API serves the secret "

	noKey = "the region has not published its key yet: it must be reachable, support secrets, be unsealed, " +
		"link this tenant and federate this namespace"
	notFederated = "is not federated: run `supercluster namespace federate` in both regions"

	reclaimedNote = "it became the home of the secret after the backup, and is the home again " +
		"with the versions and settings of its old copy"
)

// hidesRegion reports whether a secret hides one from the region with a label.
func hidesRegion(m *pb.Secret, label string) bool {
	_, rest, _ := strings.Cut(m.GetStatus().GetReplicationProblem(), hidesText)
	regions, _, _ := strings.Cut(rest, ";")
	return strings.Contains(regions, fmt.Sprintf("%q", label))
}

// HidesMount reports whether a secret hides a copy that belongs to another mount, which has the given path.
func HidesMount(m *pb.Secret, mount string) bool {
	return strings.Contains(m.GetStatus().GetReplicationProblem(), fmt.Sprintf(hiddenMountText, mount))
}

// shadowed reports whether the Vault API serves another secret at the path of a copy.
func shadowed(m *pb.Secret) bool {
	return strings.HasPrefix(m.GetStatus().GetReplicationProblem(), shadowedText)
}

// reclaimed reports whether a secret was a copy in the backup, and has become the home again.
func reclaimed(m *pb.Secret) bool {
	return strings.Contains(m.GetStatus().GetRestoreProblem(), reclaimedNote)
}

// awaitsKey reports whether a problem is that the region has not published its key.
func awaitsKey(text string) bool { return strings.HasSuffix(text, noKey) }

// awaitsFederation reports whether a problem is that the namespace is not federated.
func awaitsFederation(text string) bool { return strings.Contains(text, notFederated) }
