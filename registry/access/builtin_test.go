package access

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"slices"
	"testing"

	"supercluster/region/record"
	"supercluster/test/testutil/testio"
)

var update = flag.Bool("update", false, "write the built-in roles for the web UI")

const builtInPath = "../../ui/src/pages/access/built-in.json"

// shownRule is a rule of a built-in role as the web UI shows it.
type shownRule struct {
	Verbs  []string `json:"verbs"`
	Kinds  []string `json:"kinds"`
	Except []string `json:"except,omitempty"`
	Names  []string `json:"names,omitempty"`
}

type shownRole struct {
	Name        string      `json:"name"`
	Description string      `json:"description"`
	Rules       []shownRule `json:"rules"`
}

func isDataKind(t Thing) bool {
	k, ok := t.(record.Kind)
	return ok && k >= record.FirstDataKind
}

// shownRoles describes a rule that covers all data kinds by the kinds that it excludes, so that a
// new data kind does not require a new build of the web UI.
func shownRoles() (roles []shownRole) {
	for _, role := range BuiltInRoles() {
		shown := shownRole{Name: role.GetName(), Description: role.GetDescription()}
		for _, r := range role.GetRules() {
			rule := shownRule{Verbs: r.GetVerbs(), Kinds: r.GetKinds(), Names: r.GetNames()}
			excluded := func(t Thing) bool { return !slices.Contains(r.GetKinds(), t.Name()) }
			if !slices.ContainsFunc(grantable, func(t Thing) bool { return isDataKind(t) && excluded(t) }) {
				rule.Kinds, rule.Except = []string{Wildcard}, kindsWhere(excluded)
				slices.Sort(rule.Except)
			}
			shown.Rules = append(shown.Rules, rule)
		}
		roles = append(roles, shown)
	}
	return roles
}

func TestBuiltInRoles_MatchTheWebUI(t *testing.T) {
	want, err := json.MarshalIndent(map[string]any{
		"roles":       shownRoles(),
		"verbs":       Verbs(),
		"systemKinds": kindsWhere(func(t Thing) bool { return !isDataKind(t) }),
	}, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	want = append(want, '\n')
	if *update {
		if err := os.WriteFile(builtInPath, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got := testio.ReadFile(t, builtInPath)
	if !bytes.Equal(got, want) {
		t.Errorf("%s is out of date: run `go test ./registry/access -update` and `make ui`", builtInPath)
	}
}
