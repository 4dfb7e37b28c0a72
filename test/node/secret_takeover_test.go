package node

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/store"
)

const rotatedSecret = "{kind: secret, name: db/main, regions: [dc2, dc3], rotation: {password: {length: 20}, every: 720h}}"

// startWithSecrets starts three regions, of which dc1 shares some secrets with both others.
func startWithSecrets(t *testing.T, names ...string) (dc1, dc2, dc3 sharingSite) {
	dc1, dc2, dc3 = startSharingSites(t)
	dc1.put("db/main", replicaCanary+"1")
	dc1.run(dc1.applying(rotatedSecret))
	ref := registry.RefTo(record.KindSecret, "", "", "db/main")
	_, _, err := dc1.Running().Secrets.Store.Update(dc1.ctx, store.Change{Ref: ref, Edit: func(d *store.Draft) error {
		d.Secret.Status.TenantBound = true
		return nil
	}})
	dc1.must(err)
	for _, name := range names {
		dc1.put(name, replicaCanary+"1", "dc2", "dc3")
	}
	for _, name := range append(names, "db/main") {
		dc2.reads(name, 0, replicaCanary+"1")
		dc3.reads(name, 0, replicaCanary+"1")
	}
	return dc1, dc2, dc3
}

func (s sharingSite) cutFrom(cut bool, others ...string) {
	for _, other := range others {
		s.must(s.all.SetCut(s.Config.Region, other, cut))
	}
}

func (s sharingSite) hasHome(name, home string) {
	s.t.Helper()
	s.until("home="+home+";", func() string {
		status := s.secret(name).GetStatus()
		return "home=" + status.GetHome() + ";" + status.GetReplicationProblem()
	})
}

func (s sharingSite) isTenantBound(name string) {
	s.t.Helper()
	s.until("bound=true", func() string { return fmt.Sprint("bound=", s.secret(name).GetStatus().GetTenantBound()) })
}

// keepsOldCredentials waits until a region's outdated secret keeps rotation from revoking credentials.
func (s sharingSite) keepsOldCredentials(name, region string) {
	s.t.Helper()
	s.until(fmt.Sprintf("%q has a copy, but has not stored", region), func() string {
		ctx, cancel := context.WithTimeout(s.ctx, time.Second)
		defer cancel()
		return fmt.Sprint(s.Running().Secrets.Replicas.AwaitDelivery(ctx, registry.RefTo(record.KindSecret, "", "", name), s.secret(name)))
	})
}

// setAside returns the name under which versions of a secret are set aside, or "".
func (s sharingSite) setAside(name string) string {
	out, err := s.try("secret list --deleted")
	s.must(err)
	return regexp.MustCompile(name + `\.superseded-\w+`).FindString(out)
}

func (s sharingSite) hasNoSecretProblem() {
	s.t.Helper()
	s.until("[]", func() string {
		return fmt.Sprint(regexp.MustCompile(`secret-.*`).FindAllString(fmt.Sprint(s.Running().Secrets.Replicas.Problems()), -1))
	})
}

// shareCertificate shares a certificate, and returns a function that checks that the survivors still serve it
// and can replace it.
func (s sharingSite) shareCertificate(survivors ...sharingSite) (check func()) {
	first, renewed := s.newCertificate("shop"), s.newCertificate("shop")
	s.must(s.putCertificate(first, "dc2", "dc3"))
	for _, other := range survivors {
		other.servesKey("shop", first.GetKey())
	}
	return func() {
		for _, other := range survivors {
			other.servesKey("shop", first.GetKey())
			other.must(other.putCertificate(renewed))
			other.servesKey("shop", renewed.GetKey())
		}
	}
}

func TestSecretHomes_Takeover(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startWithSecrets(t, "destroyed", "quiet", "withdrawn")
	checkCertificate := dc1.shareCertificate(dc2, dc3)
	dc2.isTenantBound("db/main")
	dc1.put("third", "first", "dc3")
	dc3.reads("third", 0, "first")
	backup := t.TempDir()
	dc1.run("backup create --out " + backup)
	dc1.cutFrom(true, "dc2", "dc3")
	dc1.put("db/main", replicaCanary+"unreplicated")
	dc2.prints("region adopt dc1 --dry-run", "4 secrets: db/main, destroyed, quiet, withdrawn")
	dc2.hasHome("db/main", "dc1")

	// The first command is interrupted before the secrets.
	dc2.until("done:true", func() string {
		r, err := pb.NewMoveServiceClient(dc2.conn).AdoptRegion(dc2.ctx, &pb.AdoptRegionRequest{Region: "dc1"})
		return fmt.Sprintf("done:%t %v", r.GetProgress().GetDone(), err)
	})
	for range 2 {
		dc2.run("region adopt dc1 --timeout 1m", "the rotation of 1 secret waits for `supercluster secret resume")
	}
	dc2.run("secret get db/main", "dc1, dc3", "paused until")
	dc2.prints("federation status", "1 adopted secret is not rotated")
	dc2.prints("doctor", "1 adopted secret is not rotated")
	dc2.run("!secret rotate db/main", "is paused")
	dc2.run("!secret rotate db/main --password password", "is paused")
	dc2.run(dc2.applying("{kind: secret, name: db/main, description: adopted, regions: [dc1, dc3]}"))
	dc3.run("!secret resume db/main", "no rotation that waits")
	dc2.put("db/main", replicaCanary+"2")
	dc3.reads("db/main", 2, replicaCanary+"2")
	dc3.prints("region adopt dc1", "has no copy of some")
	dc3.run("region adopt dc1 --force --timeout 1m", "1 secret: third")
	dc2.run("secret resume --all", "db/main: rotation resumed: password")
	dc2.isTenantBound("db/main")
	dc2.run("secret rotate db/main", "rotated to version 3")
	password, err := dc2.try("secret get db/main --field password")
	dc2.must(err)
	dc3.reads("db/main", 0, strings.TrimSpace(password))
	dc2.reports("db/main", "problem=;dc1@0=;dc3@3=;")

	// The records of the lost region do not bring a secret back.
	dc2.run("secret destroy --yes destroyed")
	dc2.run("secret put withdrawn --regions=")
	dc3.reads("destroyed", 0, "there is no secret")
	dc3.reads("withdrawn", 0, "there is no secret")
	checkCertificate()
	if dc2.secret("destroyed") != nil || dc3.secret("destroyed") != nil || dc3.secret("withdrawn") != nil {
		t.Error("a secret has come back from its former home")
	}

	dc1.cutFrom(false, "dc2", "dc3")
	secretsOfAReturningHome(dc1, dc2, dc3)

	// A region that imports the log of the former home later must still learn of the destruction.
	if !slices.ContainsFunc(dc2.records(record.KindSecretReplica), func(r record.Record) bool {
		return r.Key.Scope == record.ScopeRegion && strings.HasPrefix(r.Key.Name, "destroyed")
	}) {
		t.Error("the new home has forgotten that it destroyed a secret")
	}

	// A restore does not make the former home a writer again.
	dc1.restoreFrom(backup)
	dc2.put("db/main", replicaCanary+"4")
	dc1.reads("db/main", 0, replicaCanary+"4")
}

func secretsOfAReturningHome(dc1, dc2, dc3 sharingSite) {
	dc1.reads("db/main", 2, replicaCanary+"2")
	dc1.hasHome("quiet", "dc2")
	dc1.hasHome("third", "dc3")
	dc1.run("!secret rotate db/main", "read-only")
	dc1.prints("federation status", "1 secret has versions set aside")
	aside := dc1.setAside("db/main")
	dc1.reads(aside, 2, replicaCanary+"unreplicated")
	dc1.reads(aside, 1, "has no version 1")
	noCanaryIn(dc1.secretSite)
	dc1.run("secret destroy --yes " + aside)
	for _, name := range []string{"destroyed", "withdrawn"} {
		dc1.reports(name, "does not send it")
		dc1.run("!secret put "+name+" a=b", "read-only")
		dc1.reads(name, 0, replicaCanary+"1")
		_, err := dc1.secrets.RevealSecret(dc1.ctx, &pb.RevealSecretRequest{Name: name, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}})
		if !strings.Contains(fmt.Sprint(err), "cannot be read at") {
			dc1.t.Errorf("a read of %s at the level home: %v", name, err)
		}
	}
	dc1.run("secret destroy --yes destroyed")
	dc1.run("secret adopt withdrawn")
	dc1.put("withdrawn", replicaCanary+"own")
	for _, s := range []sharingSite{dc1, dc2, dc3} {
		s.hasNoSecretProblem()
	}

	// The takeover does not cover a later secret, so a claim to that needs an operator in each region.
	dc1.put("later", "first", "dc2", "dc3")
	dc2.reads("later", 0, "first")
	dc3.reads("later", 0, "first")
	dc3.run("!secret follow later --home dc2", "has not taken over")
	_, err := dc2.secrets.PutSecret(dc2.ctx, &pb.PutSecretRequest{Name: "later", Adopt: true, TakeOver: true})
	dc2.must(err)
	dc2.put("later", "claimed")
	dc1.reports("later", `"dc2" claims to be its home`)
	dc3.prints("federation status", "1 secret is claimed")
	dc2.keepsOldCredentials("later", "dc1")
	dc1.put("later", "second")
	dc3.reads("later", 0, "second")
	dc1.run("secret follow --all --home dc2", "later follows region dc2")
	for _, s := range []sharingSite{dc1, dc3} { // the word of the home is enough for dc3
		s.reads("later", 0, "claimed")
		s.reads(s.setAside("later"), 0, "second")
	}
}

func TestSecretHomes_CompetingTakeovers(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startWithSecrets(t)
	dc1.cutFrom(true, "dc2", "dc3")
	dc2.cutFrom(true, "dc3")
	for _, s := range []sharingSite{dc2, dc3} {
		s.prints("region adopt dc1 --force", "took over region dc1")
		s.put("db/main", "from "+s.Config.Region)
	}
	dc2.cutFrom(false, "dc3")
	for _, s := range []sharingSite{dc2, dc3} {
		s.reports("db/main", "claims to be its home")
		s.reads("db/main", 0, "from "+s.Config.Region)
	}
	const giveWay = "namespace federate default --home dc2 --adopt"
	dc3.prints("federation status", "--adopt")
	dc3.run(giveWay + " --force")
	dc3.reads("db/main", 0, "from dc2")
	dc3.reads(dc3.setAside("db/main"), 0, "from dc3")
	dc2.reports("db/main", "problem=;")
	dc1.cutFrom(false, "dc2", "dc3")
	dc1.reads("db/main", 0, "from dc2")
}

func TestSecretHomes_Retire(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startWithSecrets(t, "deleted", "released")
	checkCertificate := dc1.shareCertificate(dc2, dc3)
	dc2.put("hidden", "of dc2")
	dc1.put("hidden", "of dc1", "dc2")
	dc1.put("local", "1")
	dc1.put("third", "only for dc3", "dc3")
	dc3.reads("third", 0, "only for dc3")
	dc1.run("secret delete deleted")
	dc1.run("region retire dc1 --to dc2 --dry-run", "to dc2: 3 secrets in default/default: db/main, deleted, released",
		"4 secret records in default/default: deleted, hidden, local, third", "undelete or destroy", "requires --force")
	dc1.run("!region retire dc1 --to dc2", "exist only in region dc1")
	dc1.run("secret undelete deleted")

	// An interrupted command has released one secret.
	for _, rec := range dc1.records(record.KindSecret) {
		if rec.Key.Name == "released" {
			dc1.must(dc1.Running().Secrets.Replicas.Release(dc1.ctx, rec.Key, dc2.Running().Identity.RegionID, "test"))
		}
	}
	acknowledged := make(chan uint64, 1)
	go func() {
		for version := uint64(2); ; version++ {
			value := &pb.SecretValue{Fields: map[string]string{"password": fmt.Sprint(replicaCanary, version)}}
			if _, err := dc1.secrets.PutSecret(dc1.ctx, &pb.PutSecretRequest{Name: "db/main", Value: value}); err != nil {
				acknowledged <- version - 1
				return
			}
		}
	}()
	for range 2 {
		dc1.run("region retire dc1 --to dc2 --force --timeout 1m", "to dc2: 3 secrets", "the rotation of 1 secret waits", "all peers have removed")
	}
	last := <-acknowledged
	dc2.reads("db/main", last, fmt.Sprint(replicaCanary, last))
	dc2.run("secret resume db/main --discard", "rotation discarded")
	for _, name := range []string{"db/main", "deleted", "released"} {
		dc1.run("!secret put "+name+" a=b", "read-only")
		dc2.put(name, "new")
		dc3.reads(name, 0, "new")
	}
	dc2.reads("deleted", 1, replicaCanary+"1")
	dc2.reads("hidden", 0, "of dc2")
	dc3.run("secret adopt --from dc1", "third adopted")
	dc2.hasNoSecretProblem()
	dc3.hasNoSecretProblem()
	checkCertificate()
}
