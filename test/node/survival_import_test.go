//go:build full

package node

import (
	"encoding/json"
	"net/http"
	"testing"

	"supercluster/migrate/consul"
)

func TestSurvival_ImportsFromConsulInEachRegion(t *testing.T) {
	old := startImportedConsul(t)
	t.Setenv("CONSUL_HTTP_TOKEN", consulRootToken)
	_, all := startGroupRegions(t, 3)
	surviveEverywhere(all)
	command := "import consul --consul-addr " + old.url
	imports := func(r meshRegion, result string, keys, services int) {
		t.Helper()
		var report consul.Report
		importOK(0, json.Unmarshal([]byte(r.do("%s --prune --force -o json", command)), &report))
		if report.Counts[consul.KindKey][result] != keys || report.Counts[consul.KindService][result] != services {
			t.Fatalf("%s: got %v, want %d keys and %d services %s", r.Config.Region, report.Counts, keys, services, result)
		}
	}
	old.put(t, "kv/k", "v")
	old.put(t, "catalog/register", `{"Node":"app","Address":"10.0.0.1","Service":{"Service":"web","Port":80}}`)
	imports(all[0], consul.Created, 1, 1)
	imports(all[1], consul.Created, 0, 1)
	old.do(t, http.MethodDelete, "kv/k", "")
	old.put(t, "catalog/deregister", `{"Node":"app"}`)
	imports(all[1], consul.Deleted, 1, 1)
	imports(all[0], consul.Deleted, 0, 1)

	old.put(t, "acl/policy", `{"Name":"web","Rules":"key_prefix \"\" {policy=\"read\"}"}`)
	all[0].do("%s --only acl", command)
	all[1].wantConsul(http.MethodGet, "acl/policy/name/web", "", "key_prefix")
	all[1].do("%s --only acl", command)
}
