//go:build full

package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"supercluster/region/record"
	"supercluster/test/testutil/need"
)

// TestSecretRegions_Relay sends secrets from dc1 to dc3, which can only reach each other through dc2.
func TestSecretRegions_Relay(t *testing.T) {
	need.Server(t)
	t.Parallel()
	dc1, dc2, dc3 := startSecretSites(t)
	dc1.must(dc1.all.SetCut("dc1", "dc3", true))
	dc1.put("stays", replicaCanary+"local")
	dc1.put("db/main", replicaCanary+"1", "dc3")
	dc3.reads("db/main", 0, replicaCanary+"1")
	dc1.reports("db/main", "dc3@1=;")
	dc3.run("federation lag", "dc2")
	if dc3.secret("stays") != nil || len(dc2.records(record.KindSecret)) > 0 || len(dc2.records(record.KindAuthority)) > 0 {
		t.Error("a region that was not named has a secret or a key")
	}
	if !dc2.opensDataKey(dc3.replicationSeed(), dc1) || dc2.opensDataKey(dc2.replicationSeed(), dc1) {
		t.Error("the relay's record must open with the key of dc3, and not with its own")
	}

	secretWritesAreChecked(dc1, dc3)
	secretChangesPropagate(dc1, dc3)

	// Neither side writes while nothing changes, nor when it has a new leader or a new master key.
	dc1.reports("db/main", "dc3@4=;")
	revisions := func() (all []uint64) {
		for _, r := range slices.Concat(dc1.records(record.KindSecret), dc1.records(record.KindSecretReplica), dc3.records(record.KindSecret)) {
			if strings.HasPrefix(r.Key.Name, "db/main") {
				all = append(all, r.ModifyRevision)
			}
		}
		return all
	}
	before := revisions()
	dc1.run("secret rekey --master")
	dc3.run("!secret rekey --master", "dc1 (does not respond)") // a relay cannot confirm the new key for the home
	dc3.run("secret rekey --master --force")
	for _, s := range []secretSite{dc1, dc3} {
		s.run("secret rekey")
	}
	dc1.restart(func() {
		dc3.restart(func() {})
		dc3.reads("db/main", 0, replicaCanary+"4")
	})
	dc1.put("later", replicaCanary+"later", "dc3")
	dc3.reads("later", 0, replicaCanary+"later")
	if after := revisions(); !slices.Equal(before, after) {
		t.Errorf("the revisions of the secret changed from %v to %v", before, after)
	}
	for _, s := range []secretSite{dc1, dc2, dc3} {
		noCanaryIn(s)
	}

	dc1.run("secret put db/main --regions=")
	dc1.run("secret destroy --yes later")
	dc3.reads("db/main", 0, "there is no secret")
	dc3.reads("later", 0, "there is no secret")
	dc2.until("[1]", func() string { return fmt.Sprintf("[%d]", len(dc2.records(record.KindSecretReplica))) })
	dc1.run("secret destroy --yes db/main") // and with it its tombstone
	dc2.until("0 0", func() string {
		return fmt.Sprint(len(dc2.records(record.KindSecretReplica)), len(dc3.records(record.KindSecretValue)))
	})
}

// TestSecretRegions_Settings covers collisions, tenant links, quotas, selectors and the names of regions.
func TestSecretRegions_Settings(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSecretSites(t)
	dc3.put("shared", "of dc3")
	dc1.put("shared", "of dc1", "dc3")
	dc3.reports("shared", `hides the secret of the same name from region "dc1"`)
	dc3.reads("shared", 0, "of dc3")
	dc3.run("secret destroy --yes shared")
	dc3.reads("shared", 0, "of dc1")
	dc2.put("shared", "of dc2", "dc3")
	dc3.reports("shared", `hides the secret of the same name from region "dc2"`)
	dc3.reads("shared", 0, "of dc1")
	dc1.run("secret destroy --yes shared")
	dc3.reads("shared", 0, "of dc2")
	dc3.reports("shared", "problem=;")

	dc3.run("federation import dc2 --select config")
	dc3.reads("shared", 0, "there is no secret")
	dc3.run("federation import dc2")
	dc3.reads("shared", 0, "of dc2")
	dc2.run("federation channel put all --class config --select secret-replica=shared")
	dc2.reports("shared", "no config channel carries")
	dc2.run("federation channel put all --class config --select secret-replica:sha")
	dc2.reports("shared", "dc3@1=;")

	secretsFollowLinksAndQuotas(dc1, dc3)

	dc1.put("db", "first", "dc3")
	dc1.put("unwanted", "first", "dc3")
	dc3.reads("unwanted", 0, "first")
	dc3.reads("db", 0, "first")
	dc3.run("region rename eu")
	dc1.run("region rename us")
	dc3.until("us", func() string { return dc3.secret("db").GetStatus().GetHome() })
	dc1.put("db", "second")
	dc3.reads("db", 0, "second")

	// A removed peer keeps its copies, and the region that takes its name gets none.
	dc1.run("region peer remove dc3")
	dc1.reports("db", "is no longer a peer")
	dc3.reports("db", "has removed it from its peers")
	dc3.run("region peer remove us")
	dc3.reports("db", `region "us" is no longer a peer`)
	dc3.reads("db", 0, "second")
	dc2.run("region peer remove dc3")
	dc2.run("region rename dc3")
	dc1.until("now belongs to region", func() string {
		out, _ := dc1.try("secret put db --regions dc3")
		return out
	})
	dc1.put("marker", "marker", "dc3")
	dc2.reads("marker", 0, "marker")
	dc2.reads("db", 0, "there is no secret")

	dc3.run("!secret put db password=third", "secret adopt")
	dc3.run("secret destroy --yes unwanted")
	dc3.run("secret adopt --from us", "db adopted at version 2")
	dc3.put("db", "third")
	dc3.reads("db", 3, "third")
	dc3.reads("db", 1, "first")
}
