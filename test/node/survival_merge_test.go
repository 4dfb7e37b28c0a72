//go:build full

package node

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"supercluster/test/testutil/testca"
)

func TestSurvival_MergesTheDataOfItsMembers(t *testing.T) {
	d, all := startVaultRegions(t, 4)
	const enable = "namespace federate default --home dc1 --survive region --regions dc1,dc2,dc4 --witness dc3"
	dc1, dc2, dc3, dc4 := all[0], all[1], all[2], all[3]
	users := []vaultUser{useUsualMounts(t, dc1.vaultAPI(), "cards"), useUsualMounts(t, dc2.vaultAPI(), "mail")}
	dc1.do("kv put a dc1")
	for i := range 100 { // dc1 has the most records
		dc1.wantConsul(http.MethodPut, fmt.Sprint("kv/more/", i), "v", "200")
	}
	dc2.apply("{kind: secret, name: sent, regions: [dc1]}")
	dc2.do("secret put sent v=CANARY")
	dc1.shows("secret get sent --field v", "CANARY")
	dc2.wantConsul(http.MethodPut, "acl/policy", `{"Name":"app","Rules":"key_prefix \"\" {policy=\"read\"}"}`, "200")
	file := filepath.Join(t.TempDir(), "shop")
	testca.Write(file, testca.New().Issue(testca.Names("shop.example")))
	dc2.apply("{kind: certificate, name: shop, regions: [dc1], chain: %q, key: %q}",
		importOK(os.ReadFile(file+".pem")), importOK(os.ReadFile(file+".key")))
	dc1.shows("certificate list -o yaml", "shop.example")
	etcd := func(r meshRegion) *clientv3.Client {
		c := importOK(clientv3.New(clientv3.Config{Endpoints: []string{r.Config.Listen.Etcd}}))
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	importOK(etcd(dc2).UserAdd(t.Context(), "app", "password"))
	dc3.do("kv put witness dc3")

	dc2.do("kv put a dc2")
	dc2.shows(enable+" --dry-run", "the data of dc1, dc2, dc3 is merged")
	dc1.shows(enable, `in region dc2: names are also in use in another region: key "a"`)
	dc2.do("kv delete a")
	dc2.do("kv put clash dc2")
	dc4.do("kv put clash dc4") // only the last step finds this
	dc1.shows(enable, `names are also in use in another region: key "clash"`)
	dc4.shows("kv get clash", "dc4")
	dc2.shows("kv get clash", "dc2")
	dc1.shows("kv get a", "dc1")
	users[1].worksAt(t, dc2.vaultAPI())
	dc4.succeeds("kv delete clash")

	check := dc2.writeUntilStopped("load/", false)
	dc1.succeeds(enable)
	check(dc4)
	importOK(0, d.Kill("dc2"))
	dc4.succeeds("secret put sent v=changed")
	dc4.checkInput("", "secret get sent --field v --version 1", true, "CANARY")
	for key, want := range map[string]string{"a": "dc1", "clash": "dc2", "witness": "dc3"} {
		dc4.shows("kv get "+key, want)
	}
	dc4.wantConsul(http.MethodGet, "acl/policy/name/app", "", "key_prefix")
	dc4.shows("certificate list -o yaml", "shop.example")
	importOK(etcd(dc4).UserGet(t.Context(), "app"))
	for _, u := range users {
		u.worksAt(t, dc4.vaultAPI())
	}
}

func TestSurvival_KeepsOneEtcdRoot(t *testing.T) {
	_, all := startVaultRegions(t, 3)
	connect := func(r meshRegion) *clientv3.Client {
		c := importOK(clientv3.New(clientv3.Config{Endpoints: []string{r.Config.Listen.Etcd}}))
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	for _, r := range all[:2] {
		etcd := connect(r)
		importOK(etcd.UserAdd(t.Context(), "root", "of "+r.Config.Region))
		importOK(etcd.UserGrantRole(t.Context(), "root", "root"))
		importOK(etcd.AuthEnable(t.Context()))
	}
	all[1].do("kv put largest dc2")
	all[0].shows(enableSurvival+" --dry-run", "only the etcd user root of region dc2 is kept")
	all[0].succeeds(enableSurvival)
	importOK(connect(all[0]).Authenticate(t.Context(), "root", "of dc2"))
}
