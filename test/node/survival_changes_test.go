//go:build full

package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	server "supercluster/node"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/testio"
)

const enableProd = "namespace federate prod --survive region"

// startWaitingChange begins to enable the namespace prod. The change waits, because the group's leader cannot reach dc4.
func startWaitingChange(t *testing.T) (*testdev.Regions, []meshRegion) {
	d, all := startGroupRegions(t, 4)
	all[1].do("namespace create prod")
	all[1].do("namespace federate prod --home dc2")
	all[1].do("config put c kept -n prod")
	all[0].succeeds(enableSurvival)
	all[3].shows("config get c -n prod", "kept")
	if err := d.SetCut("dc1", "dc4", true); err != nil {
		t.Fatal(err)
	}
	all[1].rejects(enableProd+" --wait 2s", "no progress")
	all[1].shows("federation status", "region dc4 does not respond")
	return d, all
}

func TestSurvival_CancelsAWaitingChange(t *testing.T) {
	d, all := startWaitingChange(t)
	dc2 := all[1]
	const cancel = "namespace federate prod --survive node"
	dc2.rejects("kv put k 1 -n prod --timeout 1s", "moving")
	dc2.rejects(cancel+" --home dc1", "has not left region dc2")
	dc2.checkInput("", cancel+" --dry-run", true, "would have its home in dc2")
	dc2.shows("federation status", "enabling")
	dc2.checkInput("", cancel, true, "has its home in dc2")
	if err := d.SetCut("", "", false); err != nil {
		t.Fatal(err)
	}
	for _, r := range all {
		r.succeeds("kv put k regional -n prod")
		r.shows("config get c -n prod --level home", "kept")
	}
	dc2.do("config put c 2 -n prod --no-forward")
}

func TestSurvival_PlacementsRaceTheHold(t *testing.T) {
	d, all := startWaitingChange(t)
	dc2, dc4 := all[1], all[3]

	// This write has passed the API's checks before the hold.
	node := dc2.Running()
	late := &pb.Placement{Namespace: "prod", Prefix: "late/", Home: "dc1"}
	op := importOK(registry.PlacementOp(node.Live.View(), late, false, registry.Write{Writer: record.Writer{Actor: "operator"}}))
	if result, _ := node.Region.Propose(t.Context(), op); result.Status != record.StatusSurvives {
		t.Errorf("a placement in a held namespace has the status %d", result.Status)
	}

	dc4.do("placement put early/ -n prod --home dc4 --force")
	dc2.shows("placement ls", "early/")
	dc4.succeeds("config put early/c kept -n prod")
	if err := d.SetCut("", "", false); err != nil {
		t.Fatal(err)
	}
	dc2.succeeds(enableProd)
	for _, r := range all {
		for line := range strings.Lines(r.do("placement ls")) {
			if strings.Contains(line, "prod") && !strings.Contains(line, "group-") {
				t.Errorf("%s has the placement %s", r.Config.Region, line)
			}
		}
		r.shows("config get early/c -n prod", "kept")
	}
}

func TestSurvival_GatewayOfSeveralTenants(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	const gateway = "{kind: gateway, name: edge, proxies: [edge], listeners: [{name: http, port: 8080}], " +
		"serves: [{tenant: acme, hosts: [acme.example]}]}"
	all[0].do("tenant create acme")
	all[0].apply(gateway)
	all[1].rejects(enableSurvival, `in region dc1, gateway "edge" serves another tenant`)
	all[0].do("delete gateway edge")
	all[1].succeeds(enableSurvival)
	all[0].checkInput(gateway, "apply -f -", false, "cannot have such a gateway")
}

func TestSurvival_PrintedNamespaceApplies(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	off := all[0].do("get namespace default -o yaml")
	all[0].succeeds(enableSurvival)
	on := all[0].do("get namespace default -o yaml")
	all[0].checkInput(off, "apply -f - --diff", true, "is unchanged")
	all[0].do("namespace federate default --survive node")
	all[0].checkInput(on, "apply -f -", true, "survives the loss of a region")
	all[1].shows("get namespace default -o yaml", "witness: dc3")
}

func TestSurvival_BackupCommandsRejectWrongInput(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1, dc2, dc4 := all[0], all[1], all[3]
	out := t.TempDir()
	dc1.rejects("region unfence --group --yes", "not a member of the group")
	dc1.succeeds(enableSurvival)
	dc1.do("kv put k kept")
	dc4.rejects("backup create --group --out "+out, "hosts no group")
	dc4.rejects("region unfence --group --yes", "not a member of the group")
	dc1.rejects("region unfence --group --dry-run", "the group is not fenced")
	dc1.rejects("backup create --group", "--out")
	dc1.rejects("backup create --group --data-dir "+dc1.Config.DataDir+" --out "+out, "requires --level local")
	dc1.apply("{kind: binding, name: ci, roles: [editor], subjects: [{token: ci}]}")
	token := dc1.do("token create ci")
	as := " --token " + strings.Fields(token[strings.Index(token, "sct_"):])[0]
	dc1.rejects("backup create --group --out "+out+as, "denied")
	dc1.rejects("region unfence --group --yes"+as, "denied")
	if left := importOK(os.ReadDir(out)); len(left) != 0 {
		t.Errorf("the rejected backups have left %v", left)
	}

	file := dc1.groupBackup("")
	whole := importOK(os.ReadFile(file))
	flipped := append([]byte(nil), whole...)
	flipped[len(flipped)/2] ^= 1
	for name, content := range map[string][]byte{"empty": nil, "truncated": whole[:len(whole)/2], "flipped": flipped} {
		path := filepath.Join(out, name)
		testio.WriteFile(t, path, content)
		if dc2.restoreGroup(path) == nil {
			t.Errorf("the %s backup was restored", name)
		}
	}
	if err := dc4.restoreGroup(file); err == nil || !strings.Contains(err.Error(), "no identity files of a group") {
		t.Errorf("a restore in a region that is not a member: %v", err)
	}
	refusing := *dc2.Config
	refusing.Federation.HostGroup = false
	if _, err := server.RestoreGroup(refusing, fromFile(t, file)); err == nil || !strings.Contains(err.Error(), "federation.host-group") {
		t.Errorf("a restore without consent: %v", err)
	}
	if left, _ := filepath.Glob(filepath.Join(dc2.Config.DataDir, "group", "*", "*")); len(left) == 0 ||
		strings.Contains(strings.Join(left, " "), "restoring") || strings.Contains(strings.Join(left, " "), region.GroupHistoryPrefix) {
		t.Errorf("after the rejected restores, the server has %v", left)
	}
	dc2.shows("kv get k", "kept")
	dc2.do("kv put k again")
}

func TestSurvival_GroupFollowsUnlinkAndReturn(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	members, dc4 := all[:3], all[3]
	all[0].succeeds(enableSurvival)
	dc4.succeeds("config put c 1")
	invite := func() {
		for _, r := range members {
			dc4.checkInput(r.do("federation invite --share default"), "federation join -", true, "")
		}
	}
	for _, leave := range []string{"tenant link default --as default --remove --region dc4", "region peer remove dc4 --yes"} {
		members[1].do("%s", leave)
		dc4.succeeds("config put c minority")
		members[0].do("%s", leave)
		members[2].do("%s", leave)
		awaitText(t, "rejected", func() string {
			if _, _, code := dc4.try("", "config put c left --timeout 2s"); code != 0 {
				return "rejected"
			}
			return ""
		})
		all[0].do("config put c after")
		invite()
		dc4.succeeds("config put d returned")
		dc4.shows("config get c", "after")
	}
}
