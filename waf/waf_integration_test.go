//go:build integration

package waf

import (
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
	"supercluster/waf/samples"
)

// Files that were written for ModSecurity mean the same here, but for what the policy says.
func TestReadRuleSet(t *testing.T) {
	set, err := readFiles(t, map[string]string{
		"main.conf": "\ufeff<IfModule security2_module>\r\nSecRuleEngine Off\r\nSecAuditLog /var/log/audit.log\r\nInclude own-*.conf\r\nIncludeOptional none/*.conf\r\n</IfModule>",
		"own-1.conf": `# colours
SecRule	ARGS:a   "@pmFromFile colours.data" \
    "id:1,phase:2,\
    deny,status:406"
SecRule ARGS:b pink id:2,deny
SecRule ARGS:f "pink" "id:6,block"
SecDefaultAction "phase:2,log,deny,status:418"
SecRule ARGS:c "pink" "id:3,block,msg:'do not, pass'"
SecRule ARGS:d "pink" "id:4,chain"
  SecRule ARGS:e "@streq yes"
SecRule ARGS:g "pink" "id:5,pass"
SecRuleUpdateTargetByTag attack-sqli "!ARGS:sql"
SecRuleRemoveByTag attack-lfi`,
		"colours.data": "# some\r\npink\r\n",
	})
	if err != nil || !slices.Equal(set.Ignored, []string{"SecRuleEngine", "SecAuditLog"}) {
		t.Fatal(set, err)
	}
	e, err := engine.New(&pb.Waf{RuleSets: []string{"own"}}, map[string]*rules.Set{"own": set})
	if err != nil {
		t.Fatal(err)
	}
	for query, want := range map[string]int{
		"a=red": 0, "a=pink": 406, "b=pink": 403, "c=pink": 418, "d=pink": 0, "d=pink&e=yes": 418, "f=pink": 0, "g=pink": 0,
		"sql=1'+OR+'1'='1": 0, "q=1'+OR+'1'='1": 403, "q=../../x": 0,
	} {
		if v, err := e.Judge(t.Context(), samples.Get("/?"+query)); err != nil || v.Status != want {
			t.Errorf("%s: %+v %v, want %d", query, v, err, want)
		}
	}
}
