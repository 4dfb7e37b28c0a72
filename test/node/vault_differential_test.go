//go:build full

package node

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"supercluster/test/testutil/scale"
	"supercluster/test/testutil/testvault"
)

// testAgainstVault sends the same random requests to Vault and to us, and compares the responses.
func (d *vaultDev) testAgainstVault(t *testing.T) {
	peer := newVaultEndpoint(t, testvault.Start(t).URL, testvault.Token)
	statuses := map[int]int{}
	for seed := range uint64(scale.Seeds(t, 2)) {
		random := rand.New(rand.NewPCG(seed, 0))
		for step := range 250 {
			request, body := randomVaultRequest(random, fmt.Sprint("d", seed))
			ourStatus, ours := d.send(t, request, body)
			status, theirs := peer.send(t, request, body)
			if statuses[status]++; ourStatus != status || !reflect.DeepEqual(comparableResponse(t, ours), comparableResponse(t, theirs)) {
				t.Fatalf("seed %d, step %d: %s %s\nours:  %d %s\nVault: %d %s", seed, step, request, body, ourStatus, ours, status, theirs)
			}
		}
	}
	if len(statuses) != 4 {
		t.Errorf("the statuses are %v, want 200, 204, 400 and 404", statuses)
	}
}

// randomVaultRequest has no large numbers, because Vault 1.1 rounds them.
func randomVaultRequest(r *rand.Rand, root string) (request, body string) {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	name := root + pick("/a", "/a", "/a", "/a/b", "/a-c/d/e")
	data := `{"data":{"k":` + pick(`"x\n"`, `""`, "-12", "1.5", "null", "false", `[1,{"a":"\u00e9"}]`, `{"b":{}}`) + "}"
	switch n := r.IntN(100); {
	case n < 25:
		return pick("PUT", "POST") + " secret/data/" + name, data + "}"
	case n < 37:
		return "PUT secret/data/" + name, fmt.Sprintf(`%s,"options":{"cas":%d}}`, data, r.IntN(5))
	case n < 60:
		return "GET secret/data/" + name + pick("", fmt.Sprint("?version=", r.IntN(9)-1)), ""
	case n < 65:
		return "DELETE secret/data/" + name, ""
	case n < 77:
		versions := fmt.Sprintf(pick(`[%d,%d]`, `["%d","%d"]`), r.IntN(6), r.IntN(12))
		return "PUT secret/" + pick("delete", "undelete", "destroy") + "/" + name, pick(`{"versions":`+versions+"}", `{"versions":`+versions+"}", "{}")
	case n < 87:
		return "GET secret/metadata/" + name, ""
	case n < 92:
		return "PUT secret/metadata/" + name, pick(`{"max_versions":2}`, `{"max_versions":0}`, `{"cas_required":true}`, `{"cas_required":false}`, "{}")
	case n < 98:
		return "LIST secret/metadata/" + pick(root, root+"/", name), ""
	default:
		return "DELETE secret/metadata/" + name, ""
	}
}

// comparableResponse decodes a response without its IDs, its exact times, and the members that Vault
// 1.1 does not have.
func comparableResponse(t *testing.T, text string) (body any) {
	t.Helper()
	decoder := json.NewDecoder(strings.NewReader(strings.ToLower(text))) // Vault capitalizes the same error differently
	decoder.UseNumber()
	if err := decoder.Decode(&body); err != nil && text != "" {
		t.Fatalf("%v: %s", err, text)
	}
	var visit func(any)
	visit = func(v any) {
		members, _ := v.(map[string]any)
		for key, member := range members {
			switch {
			case key == "request_id" || key == "custom_metadata" || key == "delete_version_after":
				delete(members, key)
			case key == "deletion_time" && members["destroyed"] == true: // a documented difference
				delete(members, key)
			case key == "oldest_version" && member == json.Number("1"): // in Vault, it depends on earlier settings
				members[key] = json.Number("0")
			case strings.HasSuffix(key, "_time"):
				members[key] = member != ""
			}
			visit(member)
		}
	}
	visit(body)
	return body
}
