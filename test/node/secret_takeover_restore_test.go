package node

import (
	"strings"
	"testing"
)

// rotate rotates a secret, and returns the new password.
func (s sharingSite) rotate(name string, want ...string) string {
	s.t.Helper()
	s.run("secret rotate "+name, want...)
	password, err := s.try("secret get " + name + " --field password")
	s.must(err)
	return strings.TrimSpace(password)
}

// The new home, and then a third region, return from backups that are older than the takeover.
func TestSecretHomes_Restore(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startWithSecrets(t, "independent", "narrowed")
	backup2, backup3 := t.TempDir(), t.TempDir()
	dc2.run("backup create --out " + backup2)
	dc3.run("backup create --out " + backup3)
	dc1.cutFrom(true, "dc2", "dc3")
	for _, write := range []string{"put db/main a=b", "rotate db/main"} {
		dc2.run("!secret "+write, "region adopt dc1", "run `supercluster secret adopt` here")
	}
	dc2.prints("region adopt dc1 --timeout 1m", "the rotation of 1 secret waits")
	dc2.run("secret resume db/main")
	live := dc2.rotate("db/main")
	dc1.cutFrom(false, "dc2", "dc3")
	dc2.run("secret put narrowed --regions dc1")
	dc3.reads("narrowed", 0, "there is no secret")
	copies := []sharingSite{dc1, dc3}
	for _, s := range copies {
		s.reads("db/main", 2, live)
		s.hasHome("independent", "dc2")
	}

	dc2.restoreFrom(backup2)
	dc2.prints("secret get db/main", "versions [2] exist only in the copies")
	dc2.prints("secret get narrowed", "secret put narrowed --regions 'dc1'")
	dc2.prints("federation status", "3 secrets differ")
	dc2.run("secret resume db/main", "is the home again", "exist only in the copies")
	next := dc2.rotate("db/main", "after a restore", "secret put db/main --regions 'dc1,dc3'")
	for _, s := range copies {
		s.reports("db/main", "was restored")
		s.reads("db/main", 0, live)
	}
	dc2.run("secret put db/main --regions dc1,dc3")
	newest := dc2.secret("db/main").GetStatus().GetVersion()
	for _, s := range copies {
		s.reads("db/main", newest, next)
		aside := s.setAside("db/main")
		s.reads(aside, 2, live)
		s.reads(aside, 1, "has no version 1")
		s.prints("federation status", "1 secret has versions set aside")
		s.run("secret destroy --yes " + aside)
	}

	// This secret shares no history with the copy in the backup.
	dc2.run("secret destroy --yes independent")
	dc2.put("independent", "again", "dc3")
	dc3.reads("independent", 0, "again")
	dc1.run("region retire dc1 --to dc3 --force --timeout 1m", "all peers have removed")
	dc1.cutFrom(true, "dc2", "dc3")
	dc3.restoreFrom(backup3)
	dc3.reads("db/main", newest, next)
	dc3.reports("db/main", "problem=;")
	dc3.reports("independent", "secret follow independent --home dc2")
	dc3.reads("independent", 0, replicaCanary+"1")
	dc3.run("secret follow independent --home dc2")
	dc3.reads("independent", 0, "again")
	dc3.reads(dc3.setAside("independent"), 1, replicaCanary+"1")
}
