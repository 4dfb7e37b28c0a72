//go:build full

package vault

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hashicorp/vault/api"

	"supercluster/test/testutil/testvault"
)

func TestACL_AgainstVault(t *testing.T) {
	client, random := testvault.StartRecent(t).Client, rand.New(rand.NewPCG(92, 3))
	token, err := client.Auth().Token().CreateWithContext(t.Context(),
		&api.TokenCreateRequest{Policies: []string{"p"}, NoDefaultPolicy: true})
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, key := range []string{"a", "ab", "b", "a/a", "a/b", "ab/b", "b/ab", "a/b/a"} {
		paths = append(paths, "secret/data/"+key, "secret/metadata/"+key+"/")
	}
	for range 300 {
		text := policyText(randomRules(random))
		if err := client.Sys().PutPolicyWithContext(t.Context(), "p", text); err != nil {
			t.Fatal(err)
		}
		reply, err := client.Logical().WriteWithContext(t.Context(), "sys/capabilities",
			map[string]any{"token": token.Auth.ClientToken, "paths": paths})
		if err != nil {
			t.Fatal(err)
		}
		rules := acl(policyOf("p", text).rules)
		for _, path := range paths {
			for _, capability := range []string{capRead, capList, capUpdate} {
				if want := slices.Contains(reply.Data[path].([]any), any(capability)); rules.decide(capability, path).allowed != want {
					t.Fatalf("%s on %s: Vault allows it: %v\n%s", capability, path, want, text)
				}
			}
		}
	}
}
