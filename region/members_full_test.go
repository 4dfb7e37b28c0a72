//go:build full

package region

import (
	"testing"
)

// A node returns when all that it knew are gone: one address in its configuration is enough.
func TestMembers_AwayWhileAllChanged(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1", "n2", "n3")
	verify := s.write()
	s.cutPower("n3")
	s.join("n4", "")
	s.join("n5", "")
	s.settle("n1", "n2", "n3", "n4", "n5")
	for _, name := range []string{"n1", "n2"} {
		s.must(s.remove(name))
		s.ended(s.node(name))
	}
	s.configs["n3"].Members["n5"] = s.configs["n5"].Members["n5"]
	s.start("n3")
	s.settle("n3", "n4", "n5")
	verify()
}
