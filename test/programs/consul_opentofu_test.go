package programs

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/testoidc"
)

func TestThirdParty_OpenTofuConsul(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: only in the full form")
	}
	testPrograms(t,
		program{name: "DefaultTenant", tenant: defaultTenant, rules: consulCLIRules, test: withConsul(testOpenTofu)},
		program{name: "OtherTenant", tenant: "tofu", rules: consulCLIRules, test: withConsul(testOpenTofu)})
}

// testOpenTofu applies testdata/consul.tf, changes every resource after each outage, and destroys them.
func testOpenTofu(s *consulSession) {
	configuration, err := os.ReadFile("testdata/consul.tf")
	s.Must(err)
	s.Write("main.tf", string(configuration))
	if s.tenant != defaultTenant {
		s.Write("terraform.tfvars", fmt.Sprintf("partition = %q\n", s.tenant))
	}
	issuer, release := testoidc.New("https://ci.example"), "v1"
	tofu := func(args ...string) string {
		s.Helper()
		environment := s.isolated("CHECKPOINT_DISABLE=1", "TF_VAR_release="+release, "TF_VAR_public_key="+issuer.PEM(), "TF_VAR_audience="+testoidc.Audience)
		return s.run(s.command(slices.Concat(environment, s.withEnvironment(s.address, s.installed("opentofu-vault/bin/tofu")), args, []string{"-no-color"})...))
	}
	apply := func() {
		s.Helper()
		tofu("apply", "-auto-approve")
		tofu("plan", "-detailed-exitcode") // it fails if anything reads back differently
		s.expectBody("kv/app/release?raw", release)
		s.expectBody("kv/limits/?keys", `["limits/cpu","limits/memory/`+release+`"]`)
		s.expectBody("catalog/services", `{"consul":[],"db":["`+release+`"]}`)
	}
	tofu("init", "-plugin-dir", s.installed("opentofu-consul/plugins"))
	apply()

	jwt := issuer.Sign(testoidc.Claims{"ref": "main", "iat": time.Now().Unix()})
	text, err := s.call(s.ctx(), http.MethodPost, "acl/login", fmt.Sprintf(`{"AuthMethod": "ci", "BearerToken": %q}`, jwt))
	s.Must(err)
	var login struct{ SecretID string }
	s.Must(json.Unmarshal([]byte(text), &login))
	tokens := []string{tofu("output", "-raw", "token"), login.SecretID}
	read := func(key string, want int) {
		s.Helper()
		for _, token := range tokens {
			s.Must(s.expectStatus(s.ctx(), "GET https://"+s.address+"/v1/"+key, "", http.Header{"X-Consul-Token": {token}}, want))
		}
	}
	read("kv/app/release", http.StatusOK)
	read("kv/limits/cpu", http.StatusForbidden)

	for outage := range outageCount() {
		s.loseLeader()
		release = fmt.Sprint("outage-", outage)
		s.write(http.MethodDelete, "kv/app/release", "") // OpenTofu does not retry, so this also waits for the election
		apply()
	}
	read("acl/token/self", http.StatusOK)

	tofu("destroy", "-auto-approve")
	read("acl/token/self", http.StatusForbidden)
	s.expectBody("catalog/services", `{"consul":[]}`)
	s.expectBody("catalog/node/db-1", "null")
	s.expectBody("acl/roles", "[]")
	s.expectBody("acl/auth-methods", "[]")
	s.expectBody("kv/?keys", "[]")
	s.Must(s.expectStatus(s.ctx(), "GET https://"+s.address+"/v1/acl/policy/name/app", "", http.Header{"X-Consul-Token": {s.token}},
		http.StatusNotFound))
}

func (s *consulSession) expectBody(path, want string) {
	s.Helper()
	text, err := s.call(s.ctx(), http.MethodGet, path, "")
	s.Must(err)
	s.Must(same(strings.TrimSpace(text), want))
}
