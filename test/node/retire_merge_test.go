package node

import (
	"fmt"
	"regexp"
	"testing"
)

// vaultUser is what one region has under the paths that every region uses.
type vaultUser struct {
	name, ciphertext, login, token, child, batch string
}

// useUsualMounts gives a region a transit key, a secret and an AppRole with one name. Its policy has a template.
func useUsualMounts(t *testing.T, v vaultEndpoint, name string) vaultUser {
	t.Helper()
	get := func(api vaultEndpoint, request, body, path string) string {
		return stringAtPath(t, api.want(t, request, body, 200, ""), path)
	}
	v.steps(t, []vaultStep{
		{"POST sys/mounts/transit", `{"type":"transit"}`, 204, ""},
		{"POST transit/keys/" + name, "", 200, ""},
		{"PUT secret/data/roles/" + name, kvValue("of " + name), 200, ""},
		{"POST sys/auth/approle", `{"type":"approle"}`, 204, ""},
	})
	policy := fmt.Sprintf(`path "secret/data/roles/{{identity.entity.aliases.%s.metadata.role_name}}" {capabilities=["read"]}
		path "auth/token/create" {capabilities=["update"]}
		path "transit/decrypt/*" {capabilities=["update"]}`, get(v, "GET sys/auth/approle", "", "data.accessor"))
	v.want(t, "PUT sys/policies/acl/own", fmt.Sprintf(`{"policy":%q}`, policy), 204, "")
	role := "auth/approle/role/" + name
	v.want(t, "POST "+role, `{"token_policies":["own"]}`, 204, "")
	u := vaultUser{name: name, ciphertext: get(v, "POST transit/encrypt/"+name, `{"plaintext":"Y2FyZA=="}`, "data.ciphertext")}
	u.login = fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`, get(v, "GET "+role+"/role-id", "", "data.role_id"),
		get(v, "POST "+role+"/secret-id", "", "data.secret_id"))
	u.token = get(v.as(""), "POST auth/approle/login", u.login, "auth.client_token")
	u.child = get(v.as(u.token), "POST auth/token/create", "{}", "auth.client_token")
	u.batch = get(v.as(u.child), "POST auth/token/create", `{"type":"batch"}`, "auth.client_token")
	return u
}

// worksAt requires that the token, the secret ID and the ciphertext are good, and that the template still limits them.
func (u vaultUser) worksAt(t *testing.T, v vaultEndpoint) {
	t.Helper()
	fresh := stringAtPath(t, v.as("").want(t, "POST auth/approle/login", u.login, 200, ""), "auth.client_token")
	v.as(u.batch).want(t, "GET secret/data/roles/"+u.name, "", 200, "of "+u.name)
	for _, token := range []string{u.token, u.child, fresh} {
		v.as(token).steps(t, []vaultStep{
			{"GET secret/data/roles/" + u.name, "", 200, "of " + u.name},
			{"GET secret/data/roles/other", "", 403, ""},
			{"POST transit/decrypt/" + u.name, fmt.Sprintf(`{"ciphertext":%q}`, u.ciphertext), 200, "Y2FyZA=="},
			{"POST auth/token/renew-self", "", 200, ""},
		})
	}
}

func TestRetireData_MergesMountsOfTheSamePath(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault")
	from, to := dc1.vaultAdmin(), dc2.vaultAdmin()
	moving, staying := useUsualMounts(t, from, "cards"), useUsualMounts(t, to, "mail")
	dc1.run("!"+retireWithData, "does not allow the retiring region")
	dc2.run("audit list --denied --method StoreData", "@dc1")
	dc2.trustsFully(dc1)

	to.steps(t, []vaultStep{
		{"POST transit/keys/cards", "", 200, ""},
		{"POST auth/approle/role/cards", `{"token_policies":["own"]}`, 204, ""},
		{"POST sys/mounts/transit/tune", `{"max_lease_ttl":"1h"}`, 204, ""},
		{"POST sys/auth/approle/tune", `{"max_lease_ttl":"1h"}`, 204, ""},
	})
	dc1.run("!"+retireWithData, `Vault mount "transit/" (different max_lease_ttl)`, `Vault login method "auth/approle/" (different max_ttl)`,
		`Vault path "transit/keys/cards"`, `Vault path "auth/approle/role/cards"`)
	to.steps(t, []vaultStep{
		{"POST transit/keys/cards/config", `{"deletion_allowed":true}`, 200, ""},
		{"DELETE transit/keys/cards", "", 204, ""},
		{"DELETE auth/approle/role/cards", "", 204, ""},
	})
	from.want(t, "POST sys/mounts/transit/tune", `{"max_lease_ttl":"1h"}`, 204, "")
	from.want(t, "POST sys/auth/approle/tune", `{"max_lease_ttl":"1h"}`, 204, "")

	dc2.run("tenant quota default --max-entries 4")
	dc1.run("!"+retireWithData, "quota max-entries is 4, the usage is 3, and the data adds 2")
	to.want(t, "GET auth/approle/role/cards", "", 404, "")
	dc2.run("tenant quota default --max-entries 5")

	dc1.run(retireWithData, "all peers have removed")
	moving.worksAt(t, to)
	staying.worksAt(t, to)
	dc2.run("audit list --method StoreData --verb put -t default -o json", "@dc1", `"transit/keys/cards"`, `"auth/approle/role/cards"`,
		`"roles/cards"`)
	to.want(t, "DELETE sys/auth/approle", "", 204, "")
	to.as(moving.token).want(t, "GET auth/token/lookup-self", "", 403, "")
}

func TestRetireData_SealedHomeAndLimitedToken(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault")
	dc2.trustsFully(dc1)
	dc1.put("db", "example")
	dc2.put("own", "example")
	key := dc2.Config.Secrets.Key
	dc2.restart(func() { dc2.Config.Secrets.Key = "" })
	dc1.prints(retireWithData, "it is sealed")
	dc1.reads("db", 1, "example")
	dc2.restart(func() { dc2.Config.Secrets.Key = key })

	binding := func(role string) string {
		return dc1.applying("{kind: binding, name: ci, roles: [" + role + "], subjects: [{token: ci}]}")
	}
	out, err := dc1.try("token create ci")
	dc1.must(err)
	dc1.run(binding("admin"))
	v := dc1.vaultAdmin()
	v.want(t, "PUT sys/policies/acl/db", `{"policy":"path \"secret/*\" {capabilities=[\"read\"]}"}`, 204, "")
	parent := v.as(regexp.MustCompile(`sct_\w+`).FindString(out))
	child := stringAtPath(t, parent.want(t, "POST auth/token/create", `{"policies":["db"]}`, 200, ""), "auth.client_token")
	dc1.run(binding("reader"))
	v.as(child).want(t, "GET secret/data/db", "", 403, "")
	dc1.prints(retireWithData+" --force", "is limited by its parent")
	dc1.run(binding("admin"))
	dc1.prints(retireWithData+" --force", "all peers have removed")
	dc2.vaultAdmin().as(child).want(t, "GET secret/data/db", "", 200, "example")
}

func TestRetireData_HomeKeepsItsEtcdRoot(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault", "etcd")
	dc2.trustsFully(dc1)
	for name, s := range map[string]sharingSite{"dc1": dc1, "dc2": dc2} {
		etcd := s.etcdAs("", "")
		importOK(etcd.Put(s.ctx, name, "value"))
		for _, user := range []string{"root", name} {
			importOK(etcd.UserAdd(s.ctx, user, "of "+name))
			importOK(etcd.UserGrantRole(s.ctx, user, "root"))
		}
		importOK(etcd.AuthEnable(s.ctx))
		s.put("same", "example")
		s.compatible("PUT", s.Config.Listen.HTTP+"/v1/acl/policy", "", `{"Name":"same"}`)
	}
	dc1.run("!"+retireWithData, `secret "same"`, `Consul policy "same"`, "even if their contents are equal")
	dc1.vaultAdmin().want(t, "DELETE secret/metadata/same", "", 204, "")
	policy := dc1.compatible("GET", dc1.Config.Listen.HTTP+"/v1/acl/policy/name/same", "", "")
	dc1.compatible("DELETE", dc1.Config.Listen.HTTP+"/v1/acl/policy/"+stringAtPath(t, policy, "ID"), "", "")

	dc1.run(retireWithData+" --dry-run", "region dc2 keeps its own etcd user root")
	dc1.run(retireWithData, "all peers have removed")
	importOK(dc2.etcdAs("root", "of dc2").Get(dc2.ctx, "dc1"))
	importOK(dc2.etcdAs("dc1", "of dc1").Get(dc2.ctx, "dc1"))
	if _, err := dc2.etcdAs("", "").Authenticate(dc2.ctx, "root", "of dc1"); err == nil {
		t.Error("the other password of root is valid")
	}
}
