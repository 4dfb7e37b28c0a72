package node

import (
	"bytes"
	"cmp"
	"crypto/hpke"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	regionstate "supercluster/region/state"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/wait"
)

// replicaCanary starts every value that these tests replicate.
const replicaCanary = "c4n4ry-Zq8Lw-"

func (s secretSite) replicationSeed() []byte {
	s.t.Helper()
	seed, err := s.Running().Secrets.Ring.RegionKey(s.ctx, "replication")
	s.must(err)
	return seed
}

// awaitsKeyOf waits until s knows the current replication key of a peer.
func (s secretSite) awaitsKeyOf(peer secretSite) {
	s.t.Helper()
	key, err := hpke.MLKEM768X25519().DeriveKeyPair(peer.replicationSeed())
	s.must(err)
	s.until("true", func() string {
		region, _ := s.Running().Live.View().RegionNamed(peer.Config.Region)
		return fmt.Sprint(bytes.Equal(region.Region.GetSecretsKey(), key.PublicKey().Bytes()))
	})
}

// opensDataKey reports whether a replication key opens the data key of version 1 of db/main in the record that s has.
func (s secretSite) opensDataKey(seed []byte, home secretSite) bool {
	s.t.Helper()
	key, err := hpke.MLKEM768X25519().DeriveKeyPair(seed)
	s.must(err)
	rec, homeID := &pb.StoredSecretReplica{}, home.Running().Identity.RegionID
	s.must(proto.Unmarshal(s.records(record.KindSecretReplica)[1].Value, rec))
	return slices.ContainsFunc(rec.GetRecipients(), func(r *pb.StoredSecretRecipient) bool {
		info := fmt.Appendf(bytes.Clone(r.GetRegion()), `supercluster secret replica/%x/%x/"default"/"db/main"/1/%d.%d/0`,
			homeID, homeID, rec.GetCreated().GetSeconds(), rec.GetCreated().GetNanos())
		_, err := hpke.Open(key, hpke.HKDFSHA256(), hpke.AES256GCM(), info, r.GetDataKey())
		return err == nil
	})
}

// noCanaryIn searches the files of a region, and its rows, which include what its channels carry.
func noCanaryIn(s secretSite) {
	s.t.Helper()
	rows, release, err := s.Running().Region.Pin()
	s.must(err)
	defer release()
	var all bytes.Buffer
	s.must(regionstate.WriteSnapshot(&all, rows))
	if !bytes.Contains(all.Bytes(), []byte("db/main")) || bytes.Contains(all.Bytes(), []byte(replicaCanary)) {
		s.t.Errorf("the rows of %s must have the name of the secret, and not its value", s.Config.Region)
	}
	s.must(filepath.WalkDir(s.Config.DataDir, func(path string, _ fs.DirEntry, _ error) error {
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(replicaCanary)) { // a file can disappear
			s.t.Errorf("%s has a value", path)
		}
		return nil
	}))
}

func secretWritesAreChecked(dc1, dc3 secretSite) {
	for _, line := range []string{"secret put db/main a=b", "secret put db/main --regions dc2", "secret delete db/main", "delete secret db/main"} {
		dc3.run("!"+line, `read-only copy from region "dc1"`)
	}
	dc1.run("!secret put x a=b --regions dc9", `"dc9" is not a peer`)
	dc1.run("!secret put x a=b --regions dc1", "is the local region")
	dc1.run("!secret adopt db/main", "is not a copy")
	dc1.run("namespace create private")
	dc1.run("secret put x a=b --regions dc3 -n private", `namespace "private" is not federated`)
	file := filepath.Join(dc1.t.TempDir(), "secret.yaml")
	dc1.must(os.WriteFile(file, []byte("kind: secret\nnamespace: private\nname: other\nregions: [dc3]\n"), 0o600))
	dc1.run("apply -f "+file, `namespace "private" is not federated`)
	dc1.must(os.WriteFile(file, []byte("kind: secret\nname: other\nregions: [dc9]\n"), 0o600))
	dc1.run("!apply -f "+file, `"dc9" is not a peer`)
	dc1.must(os.WriteFile(file, []byte("kind: secret\nname: db/main\nregions: [dc3]\nlabels: {team: shop}\nrotation: {password: {}}\n"), 0o600))
	dc3.run("!apply -f "+file, "read-only copy")
	dc1.run("apply -f " + file)
	dc1.must(os.WriteFile(file, []byte("kind: secret\nname: db/main\ndescription: the database\n"), 0o600))
	dc1.run("!apply -f "+file, "remove: [regions, rotation]")
	dc3.until("shop", func() string { return dc3.secret("db/main").GetLabels()["team"] })
	if m := dc3.secret("db/main"); m.GetRotation() != nil || m.GetRegions() != nil || m.GetStatus().GetHome() != "dc1" {
		dc3.t.Errorf("the copy is %v", m)
	}
}

func secretChangesPropagate(dc1, dc3 secretSite) {
	dc1.put("db/main", replicaCanary+"2")
	dc1.put("db/main", replicaCanary+"3")
	dc3.reads("db/main", 0, replicaCanary+"3")
	dc3.reads("db/main", 2, replicaCanary+"2")
	dc1.run("secret delete db/main")
	dc3.reads("db/main", 0, "is deleted")
	dc1.run("secret undelete db/main")
	dc3.reads("db/main", 0, replicaCanary+"3")
	dc1.run("secret destroy --yes db/main --version 1")
	dc3.reads("db/main", 1, "is destroyed")
	dc1.put("db/main", replicaCanary+"4")
	dc3.reads("db/main", 0, replicaCanary+"4")

	// The existing versions follow when a region is added, although they exceed one transaction.
	large := func(n int) string { return fmt.Sprint(replicaCanary, n, strings.Repeat("x", 1<<20))[:1<<20] }
	dc1.put("large", large(1))
	dc1.put("large", large(2))
	dc1.run("secret put large --regions dc3")
	dc3.reads("large", 2, large(2))
	dc3.reads("large", 1, large(1))
	dc1.run("secret destroy --yes large")
	dc3.reads("large", 0, "there is no secret")
}

func secretsFollowLinksAndQuotas(dc1, dc3 secretSite) {
	dc1.tenant, dc3.tenant = "shop", "store"
	dc1.run("tenant create shop")
	dc3.run("tenant create store")
	dc1.run("namespace federate default --home dc1 -t shop")
	dc3.run("namespace federate default --home dc1 -t store")
	dc3.run("tenant link shop --region dc1 --as store")
	dc3.run("tenant quota store --max-bytes 25kB")
	padding := strings.Repeat(".", 10_000)
	dc1.put("api", "one"+padding, "dc3")
	dc1.put("api", "two"+padding)
	dc3.reads("api", 0, "two")
	dc1.put("api", "three"+padding)
	dc3.reports("api", "has reached its quota")
	dc3.reads("api", 0, "two")
	dc1.run("secret destroy --yes api --version 1 -t shop")
	dc3.reads("api", 0, "three")
	dc3.reports("api", "problem=;")
}

// TestSecretRegions_MasterRotation checks that a leaked key ring does not open what is sent after a rotation.
func TestSecretRegions_MasterRotation(t *testing.T) {
	need.Server(t)
	t.Parallel()
	dc1, dc2, dc3 := startSecretSites(t)
	relayed := func() string { return fmt.Sprintf("[%d]", len(dc2.records(record.KindSecretReplica))) }
	dc1.put("earlier", "one", "dc3")
	dc3.reads("earlier", 0, "one")
	leaked := dc3.replicationSeed()
	dc3.run("secret rekey --master")
	dc1.awaitsKeyOf(dc3)
	dc1.put("db/main", "one", "dc3")
	dc3.reads("db/main", 0, "one")
	dc2.until("[4]", relayed)
	if dc2.opensDataKey(leaked, dc1) || !dc2.opensDataKey(dc3.replicationSeed(), dc1) {
		t.Error("the relay's record must open with the new key, and not with the leaked one")
	}

	// The home is lost before it hears of the next key, so only the former one opens its last version.
	dc1.must(dc1.all.SetCut("dc1", "dc3", true))
	dc1.must(dc1.all.SetCut("dc2", "dc3", true))
	dc1.put("db/main", "two")
	dc1.reports("db/main", "dc3@2=;")
	dc1.put("later", "its records follow those of db/main", "dc3")
	dc2.until("[7]", relayed)
	dc1.must(dc1.all.SetCut("dc1", "dc2", true))
	dc3.run("!secret rekey --master", "old key: dc1")
	dc3.run("secret rekey --master --force", "resuming")
	dc3.restart(func() {})
	dc1.must(dc1.all.SetCut("dc2", "dc3", false))
	dc3.reads("db/main", 0, "two")
	dc3.reports("db/main", "problem=;")
}

// TestSecretRegions_RestoreBeforeRotation gives a region records for a key that its backup lacks, while their home is lost.
func TestSecretRegions_RestoreBeforeRotation(t *testing.T) {
	need.Server(t)
	t.Parallel()
	dc1, dc2, dc3 := startSecretSites(t)
	dc1.put("db/main", "one", "dc3")
	dc3.reads("db/main", 0, "one")
	backup := filepath.Join(t.TempDir(), "dc3.scbackup")
	dc3.run("backup create --out " + backup)
	dc3.run("secret rekey --master")
	dc1.awaitsKeyOf(dc3)
	dc1.put("db/main", "two")
	dc1.run("secret destroy --yes db/main --version 1")
	dc3.reads("db/main", 1, "is destroyed")
	dc1.must(dc1.all.SetCut("dc1", "dc3", true))
	dc1.put("later", "its records follow those of db/main", "dc3")
	dc3.reads("later", 0, "its records")
	dc1.must(dc1.all.SetCut("dc1", "dc2", true))
	dc3.restoreFrom(backup)
	dc3.until("[0]", func() string { return fmt.Sprintf("[%d]", len(dc3.records(record.KindSecretValue))) })
	var behind int
	var err error
	wait.Until(time.Minute, 10*time.Millisecond, func() bool { // a takeover also repeats the call while it is busy
		behind, err = dc3.Running().Secrets.Replicas.Behind(dc3.ctx, dc1.Running().Identity.RegionID)
		return !fault.Is(err, fault.Busy)
	})
	if behind != 2 || err != nil {
		t.Errorf("a takeover sees %d secrets that are behind, want 2: %v", behind, err)
	}
	dc1.must(dc1.all.SetCut("dc1", dc2.Config.Region, false))
	dc1.must(dc1.all.SetCut("dc1", "dc3", false))
	dc3.reads("db/main", 0, "two")
}

// TestSecretRegions_Failures covers sealed leaders, and a home that is restored from old data.
func TestSecretRegions_Failures(t *testing.T) {
	need.Server(t)
	t.Parallel()
	dc1, dc2, dc3 := startSecretSites(t)
	for _, value := range []string{"one", "two", "three"} {
		dc1.put("db", value, "dc2", "dc3")
	}
	for _, s := range []secretSite{dc2, dc3} {
		s.reads("db", 0, "three")
		s.reads("db", 1, "one")
	}
	key1, key3 := dc1.Config.Secrets.Key, dc3.Config.Secrets.Key
	dc1.restart(func() { dc1.Config.Secrets.Key = "" })
	dc3.restart(func() { dc3.Config.Secrets.Key = "" })
	dc3.reports("db", "is sealed")
	dc1.run("secret destroy --yes db --version 1")
	dc1.run("secret put db --regions dc3")
	dc2.reads("db", 0, "there is no secret")
	dc3.until("2 values", func() string { return fmt.Sprint(len(dc3.records(record.KindSecretValue)), " values") })
	dc1.run("secret put db --regions dc2,dc3")
	dc1.reports("db", "dc2@0=the secret cannot be sent: the leader of this region is sealed;dc3@3=;")

	old := filepath.Join(t.TempDir(), "old")
	dc3.restart(func() { dc3.Config.Secrets.Key = key3 })
	dc1.restart(func() {
		dc1.Config.Secrets.Key = key1
		copyDataDir(dc1, dc1.Config.DataDir, old)
	})
	dc2.reads("db", 0, "three")
	dc3.reads("db", 1, "is destroyed")

	// The copies are all that is left of what the home wrote after its backup.
	dc1.put("db", "four")
	dc1.put("new", "only here", "dc3")
	dc3.reads("db", 0, "four")
	dc3.reads("new", 0, "only here")
	dc1.restart(func() {
		dc1.must(os.RemoveAll(dc1.Config.DataDir))
		copyDataDir(dc1, old, dc1.Config.DataDir)
	})
	dc3.reports("db", "was restored")
	dc3.reports("new", "was restored")
	dc3.reads("db", 0, "four")
	dc3.reads("new", 0, "only here")
	dc1.put("db", "another four")
	dc3.reads("db", 4, "another four")
	dc3.reports("db", "problem=;")
}

func copyDataDir(s secretSite, from, to string) {
	s.t.Helper()
	s.must(filepath.Walk(from, func(path string, info fs.FileInfo, err error) error {
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		if err != nil || info.IsDir() {
			return cmp.Or(err, os.Mkdir(target, 0o700))
		}
		if !info.Mode().IsRegular() {
			return nil
		}
		data, err := os.ReadFile(path)
		return cmp.Or(err, os.WriteFile(target, data, info.Mode()))
	}))
}
