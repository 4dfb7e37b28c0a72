package node

import (
	"fmt"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/secretspec"
)

// startWithOnlySecrets starts three regions, of which dc1 is the home of a secret and of no placement.
func startWithOnlySecrets(t *testing.T) (dc1, dc2, dc3 sharingSite) {
	dc1, dc2, dc3 = startWithSecrets(t)
	dc1.run("namespace move default --to dc3 --timeout 1m")
	return dc1, dc2, dc3
}

func TestSecretHomes_VoteWithoutPlacements(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startWithOnlySecrets(t)
	dc1.put("third", "first", "dc3")
	dc3.reads("third", 0, "first")
	dc2.run("!region adopt dc1 --force", "is not lost")
	dc1.cutFrom(true, "dc2", "dc3")
	dc1.put("db/main", "unreplicated")
	dc3.prints("region adopt dc1 --dry-run", "2 secrets: db/main, third")

	// The command is interrupted after the vote.
	dc2.until("done:true", func() string {
		r, err := pb.NewMoveServiceClient(dc2.conn).AdoptRegion(dc2.ctx, &pb.AdoptRegionRequest{Region: "dc1"})
		return fmt.Sprintf("done:%t %v", r.GetProgress().GetDone(), err)
	})
	dc3.run("!region adopt dc1 --force", "dc2 has already taken over")
	dc2.run("region adopt dc1 --timeout 1m", "took over region dc1")
	dc2.put("db/main", "from dc2")
	dc3.reads("db/main", 0, "from dc2")
	dc3.run("!region adopt dc1", "has no copy of some")
	dc3.run("region adopt dc1 --force --timeout 1m", "1 secret: third")
	dc1.cutFrom(false, "dc2", "dc3")
	dc1.hasHome("third", "dc3")
	dc1.reads("db/main", 0, "from dc2")
	dc1.run("!secret put db/main a=b", "read-only")
	dc1.reads(dc1.setAside("db/main"), 2, "unreplicated")

	// The votes end when the region returns, so that another candidate can win after the next loss.
	dc1.put("later", "first", "dc2", "dc3")
	for _, s := range []sharingSite{dc2, dc3} {
		s.reads("later", 0, "first")
		s.until("votes=0;", func() string { return fmt.Sprint("votes=", s.secretVotes(), ";") })
	}
	dc1.cutFrom(true, "dc2", "dc3")
	dc3.prints("region adopt dc1", "took over region dc1")
	dc2.hasHome("later", "dc3")
}

func (s sharingSite) secretVotes() (n int) {
	for _, rec := range s.records(record.KindSetting) {
		if strings.HasPrefix(rec.Key.Name, secretspec.Votes().From) {
			n++
		}
	}
	return n
}

func TestSecretHomes_CompetingVotes(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startWithOnlySecrets(t)
	dc1.cutFrom(true, "dc2", "dc3")
	dc2.cutFrom(true, "dc3")
	for _, s := range []sharingSite{dc2, dc3} {
		s.prints("region adopt dc1", "only 1 of 3 regions can vote")
		s.hasHome("db/main", "dc1")
		s.run("region adopt dc1 --force --timeout 1m", "took over region dc1")
		s.put("db/main", "from "+s.Config.Region)
	}
	dc2.cutFrom(false, "dc3")
	for _, s := range []sharingSite{dc2, dc3} {
		s.reports("db/main", "claims to be its home")
		s.reads("db/main", 0, "from "+s.Config.Region)
	}
	dc3.run("secret follow db/main --home dc2")
	dc3.reads("db/main", 0, "from dc2")
	dc3.reads(dc3.setAside("db/main"), 0, "from dc3")
	dc1.cutFrom(false, "dc2", "dc3")
	dc1.reads("db/main", 0, "from dc2")
}
