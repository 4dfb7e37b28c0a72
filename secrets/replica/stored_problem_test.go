package replica

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// The texts are those that release 0.5.0 has stored.
func TestStoredProblems_AreRecognized(t *testing.T) {
	with := func(text string) *pb.Secret {
		return &pb.Secret{Status: &pb.SecretStatus{ReplicationProblem: text, RestoreProblem: text}}
	}
	hiding := with(`it hides the secret of the same name from region "eu"; the hidden secret belongs to the Vault mount "us"`)
	for name, ok := range map[string]bool{
		"hidden region": hidesRegion(hiding, "eu") && !hidesRegion(hiding, "us"),
		"hidden mount":  HidesMount(hiding, "us") && !HidesMount(hiding, "eu"),
		"shadowed":      shadowed(with(`the Vault API serves the secret "a" at its path`)) && !shadowed(hiding),
		"reclaimed": reclaimed(with("it became the home of the secret after the backup, and is the home again " +
			"with the versions and settings of its old copy")),
		"no key": awaitsKey("the region has not published its key yet: it must be reachable, support secrets, be unsealed, " +
			"link this tenant and federate this namespace"),
		"not federated": awaitsFederation("namespace \"a\" is not federated: run `supercluster namespace federate` in both regions"),
	} {
		if !ok {
			t.Errorf("%s is not recognized", name)
		}
	}
}
