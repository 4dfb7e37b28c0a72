package diagnosis

import (
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// hasKeyWarning returns the field key_warning. Release 0.5.0 lacks it, and starts the warning with a fixed text.
func hasKeyWarning(s *pb.SecretsStatus) bool {
	return s.GetKeyWarning() ||
		slices.ContainsFunc(s.GetProblems(), func(text string) bool { return strings.HasPrefix(text, "the key needs attention: ") })
}
