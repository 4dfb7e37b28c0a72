//go:build full

package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/wait"
)

const changeMembers = "namespace federate default --survive region "

// awaitMembers waits until a region sees exactly these members, each with a voter. A star marks the witness.
func (r meshRegion) awaitMembers(want string) {
	r.t.Helper()
	awaitText(r.t, "<"+want+">", func() string {
		var all []string
		for _, m := range r.groupStatus().GetMembers() {
			text := m.GetRegion() + m.GetChange()
			if m.GetWitness() {
				text += "*"
			}
			if !slices.ContainsFunc(m.GetReplicas(), func(r *pb.GroupReplica) bool { return r.GetRole() == "voter" }) {
				text += "(no voter)"
			}
			all = append(all, text)
		}
		return "<" + strings.Join(all, " ") + ">"
	})
}

// awaitLeft waits until a region has deleted its replica, and behaves like one that never was a member.
func (r meshRegion) awaitLeft() {
	r.t.Helper()
	wait.For(r.t, time.Minute, r.Config.Region+" has deleted its replica", func() bool {
		left, _ := os.ReadDir(filepath.Join(r.Config.DataDir, "group"))
		return len(left) == 0
	})
	r.rejects("kv put k former", "not a member of the group")
	r.succeeds("config put from/" + r.Config.Region + " former")
	r.omits("federation status -o json", "survival-")
}

// keepWriting writes keys until the result is called, which returns those that were acknowledged.
func (r meshRegion) keepWriting() (stop func() []string) {
	ctx, cancel := context.WithCancel(r.t.Context())
	result := make(chan []string, 1)
	go func() {
		var written []string
		for n := 0; ctx.Err() == nil; n++ {
			key := fmt.Sprintf("load/%05d", n)
			if _, _, code := r.try("", "kv put "+key+" v"); code == 0 {
				written = append(written, key)
			}
			time.Sleep(20 * time.Millisecond) // limits the load
		}
		result <- written
	}()
	return func() []string {
		cancel()
		return <-result
	}
}

func (r meshRegion) hasKeys(keys []string) {
	r.t.Helper()
	if len(keys) == 0 {
		r.t.Error("no write was acknowledged")
	}
	for _, key := range keys {
		r.succeeds("kv get " + key)
	}
}

func (r meshRegion) tryLock() bool {
	ctx, c := within(r.t, time.Minute), r.nativeConn()
	lease := importOK(pb.NewLeaseServiceClient(c).GrantLease(ctx, &pb.GrantLeaseRequest{Ttl: durationpb.New(10 * time.Minute)})).GetLease()
	return importOK(pb.NewLockServiceClient(c).AcquireLock(ctx, &pb.AcquireLockRequest{Name: "l", Lease: lease.GetId()})).GetAcquired()
}

func TestSurvival_ReplacesALostMember(t *testing.T) {
	d, all := startGroupRegions(t, 4)
	dc1, dc2, dc3, dc4 := all[0], all[1], all[2], all[3]
	dc2.do("namespace create prod")
	dc2.do("namespace federate prod --home dc2")
	dc1.succeeds(enableSurvival)
	dc2.succeeds("kv put k before")
	dc2.succeeds("secret put db password=before")
	if !dc2.tryLock() {
		t.Fatal("the lock is taken")
	}
	importOK(0, d.Kill("dc1"))
	stop := dc2.keepWriting()
	const replace = "namespace federate default --tenant default --survive region --regions NEW,dc2 --witness dc3"
	dc2.rejects("region peer remove dc1 --yes", replace)
	dc2.succeeds("kv put k without")
	dc2.do("%s", strings.Replace(replace, "NEW", "dc4", 1))
	dc4.awaitMembers("dc2 dc3* dc4")
	dc2.shows("get namespace default -o yaml", "dc4")
	written := stop()

	// The group survives another loss, and has kept everything.
	importOK(0, d.Kill("dc2"))
	dc4.hasKeys(written)
	dc4.shows("secret get db --reveal", "before")
	if dc4.tryLock() {
		t.Error("the lock was granted twice")
	}
	importOK(0, dc2.Start(t.Context()))

	dc2.succeeds("region peer remove dc1 --everywhere --yes")
	dc2.succeeds("namespace federate prod --survive region")
	dc3.succeeds("kv put k v -n prod")
}

func TestSurvival_FormerMemberReturnsAndRetires(t *testing.T) {
	for _, how := range []string{"killed", "cut off"} {
		t.Run(how, func(t *testing.T) {
			d, all := startGroupRegions(t, 4)
			dc1, dc2 := all[0], all[1]
			dc1.succeeds(enableSurvival)
			dc2.rejects("region retire dc2 --to dc1 --force", "--regions NEW,dc1 --witness dc3")
			if how == "killed" {
				importOK(0, d.Kill("dc2"))
			} else {
				for _, other := range []string{"dc1", "dc3", "dc4"} {
					importOK(0, d.SetCut("dc2", other, true))
				}
			}
			dc1.do(changeMembers + "--regions dc1,dc4 --witness dc3")
			dc1.do("config put c later")
			importOK(0, d.SetCut("", "", false))
			if how == "killed" {
				importOK(0, dc2.Start(t.Context()))
			}
			dc2.awaitLeft()
			dc2.shows("config get c", "later")
			dc1.awaitMembers("dc1 dc3* dc4")
			dc2.succeeds("region retire dc2 --to dc1 --force --yes")
			dc1.omits("region peer ls", "dc2")
		})
	}
}

func TestSurvival_ChangesMembersUnderLoad(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1, dc2, dc3, dc4 := all[0], all[1], all[2], all[3]
	dc1.succeeds(enableSurvival)
	dc1.succeeds("secret put db password=first")
	stop := dc2.keepWriting()
	dc1.checkInput("", changeMembers+"--witness dc4 --dry-run", true, "region dc3 leaves")
	dc1.awaitMembers("dc1 dc2 dc3*")
	dc1.checkInput("", changeMembers+"--witness dc4", true, "stored in dc1, dc2, dc4 (witness)")
	dc1.awaitMembers("dc1 dc2 dc4*")
	dc3.awaitLeft()

	dc2.checkInput("{kind: namespace, name: default, survive: region, regions: [dc1, dc2, dc3], witness: dc4}",
		"apply -f - --allow-member-change", true, "survives")
	dc3.awaitMembers("dc1 dc2 dc3 dc4*")
	dc3.checkInput("", changeMembers+"--regions dc2,dc3,dc4 --witness dc1 --home dc3", true, "dc3 leads")
	dc4.awaitMembers("dc1* dc2 dc3 dc4")
	dc2.do(changeMembers + "--regions dc2,dc4 --witness dc1") // without the leader
	dc4.awaitMembers("dc1* dc2 dc4")
	dc3.awaitLeft()
	dc4.hasKeys(stop())
	dc4.shows("secret get db --reveal", "first")
	dc1.rejects("secret get db --reveal", "witness")
}

// The server that has begun a change and leads the group is killed. The others finish the change.
func TestSurvival_ChangeOfMembersOutlivesItsLeader(t *testing.T) {
	d, all := startGroupRegions(t, 5)
	dc1, dc2, dc5 := all[0], all[1], all[4]
	const replace = changeMembers + "--regions dc1,dc2,dc4,dc5"
	dc1.succeeds(changeMembers + "--regions dc1,dc2,dc3,dc4 --home dc1")
	dc1.do("kv put k kept")
	blocked := filepath.Join(dc5.Config.DataDir, "group") // a file in its place keeps the replica from starting
	importOK(0, os.WriteFile(blocked, nil, 0o600))
	dc1.rejects(replace+" --wait 2s", "the servers of dc5 are joining")
	dc2.shows("federation status", "voters in dc3 (leaving)")
	dc2.shows("federation status", "the members of the group are changing")
	dc2.shows("region peer remove dc3 --yes", "still leaving")
	all[2].do("kv put k served")

	importOK(0, d.Kill("dc1"))
	importOK(0, os.Remove(blocked))
	dc5.awaitMembers("dc1 dc2 dc4 dc5")
	dc2.checkInput("", replace+" --home dc2", true, "voters in region dc1 are missing")
	importOK(0, dc1.Start(t.Context()))
	dc1.awaitMembers("dc1 dc2 dc4 dc5")
	dc1.shows("kv get k", "served")
}

func TestSurvival_ChecksOfNewMembers(t *testing.T) {
	d, all := startGroupRegions(t, 4)
	dc1, dc4 := all[0], all[3]
	const replace = changeMembers + "--regions dc1,dc4 --witness dc3"
	dc1.succeeds(enableSurvival)
	dc1.rejects(changeMembers+"--regions dc1,dc2", "takes 3 regions")
	dc1.rejects(changeMembers+"--regions dc2,dc4 --witness dc3", "do not include this region")
	dc1.rejects(replace+" --home dc2", "cannot lead")
	dc1.succeeds("secret put db password=kept")
	dc1.rejects(changeMembers+"--regions dc3,dc4 --witness dc1", "has the key for the group's secrets")
	dc4.shows(replace, "run the command in one that stays")
	dc1.do("namespace create second")
	dc1.rejects("namespace federate second --survive region --regions dc1,dc4 --witness dc3", "share that group")

	dc4.restart(func() { dc4.Config.Federation.HostGroup = false })
	dc1.shows(replace, "region dc4 has not agreed")
	dc4.restart(func() { dc4.Config.Federation.HostGroup = true })
	dc1.shareTenant("shop", all[1:3]...)
	dc1.succeeds("namespace federate prod -t shop --survive region")
	dc1.shows(replace, `region dc4 does not share tenant "shop"`)
	dc4.checkInput(dc1.do("federation invite --share shop"), "federation join -", true, "")
	dc1.succeeds(replace + " --dry-run")
	importOK(0, d.Kill("dc4"))
	dc1.rejects(replace, "region dc4 does not respond")
	dc1.awaitMembers("dc1 dc2 dc3*")

	// A change whose new member never starts can be taken back.
	importOK(0, os.WriteFile(filepath.Join(dc4.Config.DataDir, "group"), nil, 0o600))
	importOK(0, dc4.Start(t.Context()))
	dc1.shows(replace+" --wait 2s", "the servers of dc4 are joining")
	dc1.do(enableSurvival)
	all[1].awaitMembers("dc1 dc2 dc3*")
}

func TestSurvival_RestoreKeepsLaterMembers(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1, dc4 := all[0], all[3]
	dc1.succeeds(enableSurvival)
	dc1.putKey("k", "backed-up")
	file := dc1.groupBackup("")
	dc1.checkInput("", "backup create --group --out "+t.TempDir(), true, "on node n1@dc1,")
	dc1.do(changeMembers + "--regions dc1,dc4 --witness dc3")
	dc1.putKey("k", "lost")
	importOK(0, dc1.restoreGroup(file))
	dc4.shows("kv get k", "backed-up")
	dc4.succeeds("config put c 1")
	dc1.awaitMembers("dc1 dc3* dc4")
	all[1].awaitLeft()
}

// A secret whose version is missing keeps a former member from deleting its replica, but not from losing its vote.
func TestSurvival_FormerMemberWaitsForTheProof(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1, dc2 := all[0], all[1]
	dc1.succeeds(enableSurvival)
	dc1.succeeds("secret put db password=one")
	dc1.succeeds("secret put db password=two")
	group := importOK(dc1.Running().Group())
	rows, release, err := group.Pin()
	importOK(0, err)
	lose := &record.Txn{Shard: record.ShardData}
	for _, commit := range importOK(state.Commits(rows, record.ShardData, group.Freshness().Positions.Data-2, 0)) {
		for _, e := range commit.Events {
			if k := e.Record.Key; k.Kind == record.KindSecretValue {
				k.Name = fmt.Sprintf("db\x00%016x", 1)
				lose.Then = []record.TxnOp{{Type: record.TxnDelete, Key: k}}
			}
		}
	}
	release()
	importOK(group.Propose(t.Context(), record.Op{Type: record.OpTxn, Txn: lose}))

	dc1.shows(changeMembers+"--regions dc1,dc4 --witness dc3 --wait 2s", `secret "db" in default/default cannot be read`)
	dc1.shows("federation status", "has not proved that it can read all records")
	if kept, _ := filepath.Glob(filepath.Join(dc2.Config.DataDir, "group", "*", "replica-*")); len(kept) == 0 {
		t.Fatal("dc2 has deleted its replica")
	}
	dc1.succeeds("secret destroy db --version 1 --yes")
	dc1.awaitMembers("dc1 dc3* dc4")
	dc2.awaitLeft()
	all[3].shows("secret get db --field password", "two")
}
