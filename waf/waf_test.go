package waf

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testio"
	"supercluster/waf/rules"
	"supercluster/waf/samples"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func readFiles(t *testing.T, files map[string]string) (*rules.Set, error) {
	dir := t.TempDir()
	for name, text := range files {
		testio.WriteFile(t, filepath.Join(dir, name), text)
	}
	return ReadRuleSet(filepath.Join(dir, "main.conf"))
}

func TestReadRuleSet_NamesWhatIsWrong(t *testing.T) {
	const good = "SecRule ARGS \"a\" \"id:1,deny\"\n\n"
	for text, want := range map[string]string{
		"# nothing":         "contains no rules",
		"Include main.conf": "includes are nested more than",
		"Include none.conf": "none.conf: no such file",
		good + `SecRule ARGS "(?=a)" "id:2,deny"`:          "main.conf:3: ",
		good + `SecRule ARGS "@pmf none.data" "id:2,deny"`: "none.data: no such file",
		good + "<Location /admin>":                         `main.conf:3: "<Location" is not a supported directive`,
		good + "SecRule " + strings.Repeat("a", 70_000):    "main.conf:3: a directive must not exceed",
	} {
		if _, err := readFiles(t, map[string]string{"main.conf": text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: %v, want %s", text, err, want)
		}
	}
}

func TestSetRuleSets(t *testing.T) {
	s, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	policy, _ := proto.Marshal(&pb.Waf{RuleSets: []string{"own"}})
	for _, status := range []int{406, 418} {
		set := &rules.Set{}
		set.Add(rules.Directive{Text: fmt.Sprintf(`SecRule ARGS "pink" "id:1,deny,status:%d"`, status)})
		s.SetRuleSets(map[string]*rules.Set{"own": set})
		e, err := s.inspector.engines.of(base64.RawURLEncoding.EncodeToString(policy))
		if err != nil {
			t.Fatal(err)
		}
		if v, err := e.Judge(t.Context(), samples.Get("/?a=pink")); err != nil || v.Status != status {
			t.Errorf("%+v %v, want %d", v, err, status)
		}
	}
}

// A proxy whose policies keep changing must not accumulate their compiled rules.
func TestHold(t *testing.T) {
	i := NewInspector(Config{})
	old, successor := i.Hold(Policy{}), i.Hold(Policy{Tenant: "other"})
	if old(); len(i.engines.all) != 1 {
		t.Errorf("%d engines for one holder", len(i.engines.all))
	}
	if successor(); len(i.engines.all)+len(i.engines.held) != 0 {
		t.Error("an engine outlives its holders")
	}
}

// holdWithRuleSet holds a policy that takes no time to compile while its rule set is missing.
func holdWithRuleSet(t *testing.T, i *Inspector, tenant, set string) Policy {
	p, err := NewPolicy(&pb.BuiltinWaf{Tenant: tenant, Rules: &pb.Waf{RuleSets: []string{set}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(i.Hold(p))
	return p
}

func TestHold_IsolatesTenants(t *testing.T) {
	i := NewInspector(Config{})
	early := holdWithRuleSet(t, i, "early", "a")
	for n := range 3 * maxEngines {
		_, _ = i.engineOf(holdWithRuleSet(t, i, "large", fmt.Sprint(n)))
	}
	late := holdWithRuleSet(t, i, "late", "b")
	if all := i.engines.all; all[early.encoded] == nil || all[late.encoded] == nil || len(all) != maxEngines+2 {
		t.Errorf("%d engines, of which the small tenants have %p and %p", len(all), all[early.encoded], all[late.encoded])
	}
}

func TestSetRuleSets_CompilesAheadOfRequests(t *testing.T) {
	i := NewInspector(Config{})
	p := holdWithRuleSet(t, i, "acme", "own")
	i.SetRuleSets(map[string]*rules.Set{"own": {}})
	if m := i.engines.all[p.encoded]; m == nil || m.engine == nil {
		t.Error("the next request has to compile the rules")
	}
}
