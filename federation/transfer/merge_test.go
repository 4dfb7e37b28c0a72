package transfer

import (
	"strings"
	"testing"

	"supercluster/region/record"
	"supercluster/registry/access"
)

func TestOutline_Obstacle(t *testing.T) {
	listing, local := Outline{Consul: true}, Outline{Consul: true}
	listing.ConsulSettings.EnableKeyListPolicy, local.ConsulSettings.EnforceLocalTokens = true, true
	protected := Outline{Keys: true, Etcd: true, EtcdEnabledAt: 1}
	for name, c := range map[string]struct {
		to, from Outline
		want     string
	}{
		"keys on both sides":       {Outline{Keys: true}, Outline{Keys: true}, ""},
		"protected into empty":     {Outline{}, protected, ""},
		"protected into open":      {Outline{Keys: true}, protected, "only in the retiring region"},
		"protected to idle users":  {Outline{Etcd: true}, protected, "only in the retiring region"},
		"open into protected":      {protected, Outline{Keys: true}, ""},
		"idle users to protected":  {protected, Outline{Etcd: true}, "only in the new home"},
		"settings without ACLs":    {Outline{}, listing, ""},
		"different settings":       {Outline{Consul: true}, listing, "differ"},
		"local tokens":             {local, local, "EnforceLocalTokens"},
		"anonymous arrives":        {Outline{}, Outline{Anonymous: true}, "anonymous"},
		"keys reach the anonymous": {Outline{Anonymous: true}, Outline{Keys: true}, "anonymous"},
		"unrestricted grants":      {Outline{Unrestricted: true}, Outline{Vault: true}, "unrestricted_vault_grants"},
		"tuned tokens":             {Outline{Vault: true}, Outline{Vault: true, Methods: []Method{{Path: "token"}}}, "auth/token/"},
		"a policy arrives":         {Outline{Undefined: []string{"a", "b"}}, Outline{Policies: []string{"b"}}, `"b"`},
		"a token arrives":          {Outline{Policies: []string{"b"}}, Outline{Undefined: []string{"a", "b"}}, `"b"`},
	} {
		if got := c.to.obstacle(&c.from, "the new home", "the retiring region"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestCheckCeiling(t *testing.T) {
	every := []string{access.Wildcard}
	ceilings := []*access.RuleSet{nil, access.Ceiling([]string{"get"}, every), access.Ceiling(nil, nil), access.Ceiling(every, every)}
	for id, first := range map[ID]int{
		{record.KindKV, "k"}:                           2,
		{record.KindSecret, "db"}:                      2,
		{record.KindSecretValue, "db\x001"}:            2,
		{record.KindSecretValue, "/engine/a/b\x001"}:   3,
		{record.KindVaultEngine, "mounts"}:             3,
		{record.KindToken, "api/a"}:                    3,
		{record.KindSetting, vaultRealm + "policy/ci"}: 3,
	} {
		for i, ceiling := range ceilings {
			if err := checkCeiling(id, ceiling); (err == nil) != (i >= first) {
				t.Errorf("%s with ceiling %d: %v", describe(id), i, err)
			}
		}
	}
}
