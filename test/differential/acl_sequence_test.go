//go:build full

package differential

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/scale"
	"supercluster/test/testutil/wait"
)

const (
	stepsPerSeed = 150
	usesPerStep  = 10
	// accountJWT has the form of a JWT. Only the test's Kubernetes API reviews it.
	accountJWT = "eyJhbGciOiJSUzI1NiJ9.e30.c2lnbmF0dXJl"
)

// The kinds of the generated IDs of ACL objects.
const (
	accessorID = "11111111"
	secretID   = "22222222"
	policyID   = "33333333"
	roleID     = "44444444"
	bindingID  = "55555555"
	intentID   = "66666666"
)

// servicePatterns has one for each policy, because Consul 1.7.3 changes its cached policies when it merges equal patterns.
var servicePatterns = []string{`service_prefix ""`, `service "a"`, `service_prefix "a"`, `service "b"`}

var sequenceIntentions = [][2]string{{"a", "b"}, {"b", "ab"}, {"c", "a"}, {"*", "c"}, {"c", "c"}, {"*", "*"}}

// sequence changes the ACLs of both servers, and uses every token that they have ever issued.
type sequence struct {
	*aclPair
	method string
	// tokens is the number of those issued so far, and policyExists and roleExists have the state of each object.
	tokens       int
	policyExists [4]bool
	roleExists   [2]bool
	log          []string
}

// TestDifferential_ConsulACLSequences creates, changes and ends tokens in every way, and compares what they can do after each step.
func TestDifferential_ConsulACLSequences(t *testing.T) {
	server := serverBinary(t)
	consul := need.Program(t, "tools/third-party.sh consul", "../../.tools/bin/consul", "consul")
	seeds := scale.Seeds(t, 2)
	for seed := range max(2, seeds/5) { // a sequence takes longer than a seed of the other tests
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			s := startSequence(t, consul, server, seed%2 == 1)
			s.Rand = rand.New(rand.NewPCG(uint64(seed), 0))
			// The shortest lifetime in Consul is a minute.
			s.issue(rootToken, putf("acl/token", `{"Policies": [{"Name": "global-management"}], "ExpirationTTL": "61s"}`))
			expiring := placeholder(secretID, 0)
			s.compareUse(expiring, get("/v1/kv/a"))
			for range stepsPerSeed {
				s.step()
				if t.Failed() {
					t.Fatalf("after\n%s", strings.Join(s.log, "\n"))
				}
			}
			if allowed, denied := s.outcomes[true], s.outcomes[false]; min(allowed, denied) < (allowed+denied)/10 {
				t.Errorf("%d requests were allowed and %d denied, so the generator is one-sided", allowed, denied)
			}
			if seed == 0 {
				s.expire(expiring)
			}
		})
	}
}

// startSequence does not use `dev`, which gives a token that it does not know full access.
func startSequence(t *testing.T, consul, server string, keyListPolicy bool) *sequence {
	group := procs.GroupFor(t)
	ports, err := procs.FreePorts(10)
	must(t, err)
	at := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	s := &sequence{aclPair: &aclPair{t: t, sides: [2]*side{newSide(t, at(0), ""), newSide(t, at(7), "")}, outcomes: map[bool]int{}}}
	key := filepath.Join(group.Dir, "secrets.key")
	must(t, os.WriteFile(key, []byte(base64.StdEncoding.EncodeToString([]byte("a key of 32 bytes for one test.."))), 0o600))
	ours, err := group.Start("supercluster", server, "server", "--bootstrap", "--node", "n1", "--member", "n1="+at(3),
		"--data-dir", filepath.Join(group.Dir, "data"), "--secrets-key", key,
		"--http", at(0), "--dns", at(1), "--grpc", at(2), "--raft", at(3), "--admin", at(4), "--federation", at(5), "--probe", at(6))
	must(t, err)
	theirs, err := group.Start("consul", consul, "agent", "-dev", "-bind=127.0.0.1", "-node=n1", "-log-level=err", "-hcl", fmt.Sprintf(
		`disable_update_check=true ports{http=%d server=%d serf_lan=%d dns=-1 serf_wan=-1 grpc=-1} `+
			`acl{enabled=true default_policy="deny" enable_key_list_policy=%t tokens{master=%[5]q agent=%[5]q}}`,
		ports[7], ports[8], ports[9], keyListPolicy, rootToken))
	must(t, err)
	s.sides[0].await(ours, putf("acl/bootstrap", `{"BootstrapSecret": %q}`, rootToken), rootToken)
	s.sides[0].await(ours, putf("internal/acl/settings", `{"EnableKeyListPolicy": %t}`, keyListPolicy), "")
	s.sides[1].await(theirs, as(rootToken, get("/v1/acl/tokens")), "Master Token")
	s.sides[1].await(theirs, as(rootToken, get("/v1/connect/ca/roots")), "RootCert")
	s.seedKeys()
	for i, ends := range sequenceIntentions {
		s.asRoot(request{http.MethodPost, "/v1/connect/intentions", intentionBody(ends)}, placeholder(intentID, i))
	}
	cluster := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodGet {
			fmt.Fprint(w, `{"kind": "ServiceAccount", "apiVersion": "v1", "metadata": {"name": "web", "namespace": "shop", "uid": "1"}}`)
			return
		}
		fmt.Fprint(w, `{"status": {"authenticated": true, "user": {"username": "system:serviceaccount:shop:web", "uid": "1"}}}`)
	}))
	t.Cleanup(cluster.Close)
	s.method = fmt.Sprintf(`{"Name": "pods", "Type": "kubernetes", "Config": {"Host": %q, "CACert": %q, "ServiceAccountJWT": %q}}`,
		cluster.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cluster.Certificate().Raw}), accountJWT)
	return s
}

func intentionBody(ends [2]string) string {
	return fmt.Sprintf(`{"SourceName": %q, "DestinationName": %q, "Action": "deny"}`, ends[0], ends[1])
}

// change sends a request to both sides, which must both accept or reject it. names has a placeholder for fields of the response.
func (s *sequence) change(token string, r request, names map[string]string) (accepted bool) {
	var results [2]response
	for i, side := range s.sides {
		results[i] = side.do(as(token, r))
		var fields map[string]any
		if results[i].status == http.StatusOK && json.Unmarshal([]byte(results[i].body), &fields) == nil {
			for field, name := range names {
				side.ids[name] = fmt.Sprint(fields[field])
			}
		}
	}
	s.log = append(s.log, fmt.Sprintf("%.600v as %s: %d", r, token, results[1].status))
	if accepted = results[1].status == http.StatusOK; accepted != (results[0].status == http.StatusOK) {
		s.t.Errorf("%.300v: got %.300v, and from Consul %.300v", r, results[0], results[1])
	}
	return accepted
}

func (s *sequence) issue(token string, r request) {
	if s.change(token, r, map[string]string{"AccessorID": placeholder(accessorID, s.tokens), "SecretID": placeholder(secretID, s.tokens)}) {
		s.tokens++
	}
}

// links returns a random choice of the objects of a kind that exist.
func (s *sequence) links(kind string, exists []bool) string {
	var all []string
	for i, exists := range exists {
		if exists && s.IntN(3) > 0 {
			all = append(all, fmt.Sprintf(`{"ID": %q}`, placeholder(kind, i)))
		}
	}
	return "[" + strings.Join(all, ",") + "]"
}

// put creates, updates or deletes a policy or a role.
func (s *sequence) put(path, id string, exists *bool, body string) {
	switch {
	case !*exists:
		*exists = s.change(rootToken, putf("acl/"+path, "%s", body), map[string]string{"ID": id})
	case s.IntN(4) == 0:
		*exists = !s.change(rootToken, request{http.MethodDelete, "/v1/acl/" + path + "/" + id, ""}, nil)
	default:
		s.change(rootToken, putf("acl/"+path+"/"+id, "%s", body), nil)
	}
}

// changeACLs makes one change. n is the token that it may concern.
func (s *sequence) changeACLs(n int) {
	links := fmt.Sprintf(`"Policies": %s, "Roles": %s`, s.links(policyID, s.policyExists[:]), s.links(roleID, s.roleExists[:]))
	token := "acl/token/" + placeholder(accessorID, n)
	switch step := s.IntN(20); {
	case step < 5:
		i := s.IntN(len(s.policyExists))
		rules := fmt.Sprintf("%s { policy = %q, intentions = %q }\nkey_prefix %q { policy = %q }", servicePatterns[i],
			s.pick("read", "write", "write", "deny"), s.pick("", "", "read", "write", "write", "deny"),
			s.pick("", "a", "ab"), s.pick("read", "list", "write", "write", "deny"))
		s.put("policy", placeholder(policyID, i), &s.policyExists[i], fmt.Sprintf(`{"Name": "policy-%d", "Rules": %q}`, i, rules))
	case step < 8:
		i := s.IntN(len(s.roleExists))
		s.put("role", placeholder(roleID, i), &s.roleExists[i],
			fmt.Sprintf(`{"Name": "role-%d", "Policies": %s}`, i, s.links(policyID, s.policyExists[:])))
	case step < 10 || n == 0: // the first token only expires
		s.issue(rootToken, putf("acl/token", "{%s}", links))
	case step == 10:
		s.issue(rootToken, putf(token+"/clone", "{}"))
	case step == 11:
		local := strings.Contains(strings.Join(strings.Fields(s.sides[1].do(as(rootToken, get("/v1/"+token))).body), ""), `"Local":true`)
		s.change(rootToken, putf(token, `{"Local": %t, %s}`, local, links), nil)
	case step == 12:
		if s.sides[1].do(as(rootToken, get("/v1/"+token))).status == http.StatusOK {
			s.change(rootToken, request{http.MethodDelete, "/v1/" + token, ""}, nil)
		}
	case step == 13:
		s.change(placeholder(secretID, n), request{http.MethodPost, "/v1/acl/logout", ""}, nil)
	case step < 17:
		s.issue("", request{http.MethodPost, "/v1/acl/login", fmt.Sprintf(`{"AuthMethod": "pods", "BearerToken": %q}`, accountJWT)})
	case step == 17 && s.IntN(2) == 0:
		s.change(rootToken, request{http.MethodDelete, "/v1/acl/auth-method/pods", ""}, nil)
	case step == 17:
		s.change(rootToken, request{http.MethodDelete, "/v1/acl/binding-rule/" + placeholder(bindingID, 0), ""}, nil)
	default:
		// Here, only an administrator of the region may name a loopback address, and a request without a token is one.
		s.sides[0].do(putf("acl/auth-method", "%s", s.method))
		s.sides[1].do(as(rootToken, putf("acl/auth-method", "%s", s.method)))
		rule := putf("acl/binding-rule", `{"AuthMethod": "pods", "BindType": "role", "BindName": "role-%d"}`, s.IntN(len(s.roleExists)))
		s.change(rootToken, request{http.MethodDelete, "/v1/acl/binding-rule/" + placeholder(bindingID, 0), ""}, nil)
		s.change(rootToken, rule, map[string]string{"ID": placeholder(bindingID, 0)})
	}
}

// step changes the ACLs during a blocking query, and then uses some tokens.
func (s *sequence) step() {
	n := max(s.tokens-1-s.IntN(4), 0)
	token := placeholder(secretID, n)
	finish := s.block(token)
	s.changeACLs(n)
	finish()
	if n > 0 {
		s.compareUse(token, get("/v1/acl/token/self"))
	}
	for range usesPerStep {
		if n := s.tokens - 1 - s.IntN(5); n > 0 {
			s.use(placeholder(secretID, n))
		}
	}
}

// block starts a blocking query on our side. Its result must be that of a new request to Consul, whose own
// blocking queries keep the permissions from their start.
func (s *sequence) block(token string) (finish func()) {
	ours, done := s.sides[0], make(chan response, 1)
	query := as(token, get(fmt.Sprint("/v1/kv/a?raw&index=", ours.do(as(rootToken, get("/v1/kv/a"))).index)))
	query.path = ours.expand(query.path)
	allowedBefore := ours.do(as(token, get("/v1/kv/a"))).status == http.StatusOK
	own := newSide(s.t, ours.http, "")
	go func() {
		res, _ := own.send(s.t.Context(), query) // an error leaves no status, which fails below
		done <- res
	}()
	return func() {
		value := fmt.Sprint("value-", len(s.log))
		s.asRoot(putf("kv/a", "%s", value), "")
		got, allowed := <-done, s.sides[1].do(as(token, get("/v1/kv/a"))).status == http.StatusOK
		own.client.CloseIdleConnections()
		expiring := token == placeholder(secretID, 0)
		denied := got.status == http.StatusForbidden || got.status == http.StatusTooManyRequests // failures have a rate limit
		if !expiring && (!allowed && !denied || allowed && allowedBefore && got.body != value) {
			s.t.Errorf("the blocking query of %s got %v, and Consul allows the read: %t", token, got, allowed)
		}
	}
}

func (s *sequence) use(token string) {
	i, name := s.IntN(len(sequenceIntentions)), s.pick("a", "ab", "b", "c")
	byID := "/v1/connect/intentions/" + placeholder(intentID, i)
	authorize := fmt.Sprintf(`{"Target": %q, "ClientCertURI": "spiffe://test.consul/ns/default/dc/dc1/svc/c"}`, name)
	requests := []request{
		get("/v1/kv/" + s.pick("a", "ab")), putf("kv/ab", "1"), get("/v1/kv/" + s.pick("", "a", "ab") + "?keys"), get("/v1/kv/a?recurse"),
		get("/v1/catalog/services"), get("/v1/session/list"), get("/v1/event/list"), get("/v1/query"), get("/v1/agent/services"),
		get("/v1/connect/intentions"), get(byID),
		{http.MethodPut, byID, intentionBody(sequenceIntentions[i])},
		get("/v1/connect/intentions/match?by=" + s.pick("source", "destination") + "&name=" + name),
		get("/v1/connect/intentions/check?source=c&destination=" + name),
		{http.MethodPost, "/v1/agent/connect/authorize", authorize},
		{http.MethodDelete, byID, ""},
	}
	r := requests[s.IntN(len(requests))]
	if s.compareUse(token, r) && r.method == http.MethodDelete {
		s.compareUse(rootToken, get(byID))
		s.asRoot(request{http.MethodPost, "/v1/connect/intentions", intentionBody(sequenceIntentions[i])}, placeholder(intentID, i))
	}
}

var shownNames = regexp.MustCompile(`"SourceName":"[^"]+","DestinationNS":"default","DestinationName":"[^"]+"|` +
	`"(?i:[ab][abc_-]*)"|ACLnotfound`)

// compareUse compares the status of a request and the names in its response. It reports whether Consul has allowed it.
func (s *sequence) compareUse(token string, r request) bool {
	var results [2]response
	var shown [2][]string
	for i, side := range s.sides {
		results[i] = side.do(as(token, r))
		if results[i].status == http.StatusOK || strings.HasSuffix(r.path, "/self") {
			shown[i] = shownNames.FindAllString(strings.Join(strings.Fields(results[i].body), ""), -1)
		}
		slices.Sort(shown[i])
	}
	allowed := results[1].status == http.StatusOK
	s.outcomes[allowed]++
	switch {
	case results[0].status == results[1].status && slices.Equal(shown[0], shown[1]):
	case results[0].status == http.StatusTooManyRequests && results[1].status == http.StatusForbidden: // failures have a rate limit
	case allowed && results[0].status == http.StatusForbidden && s.answeredFromCache(token, r):
	case results[0].status == http.StatusOK && decidesCall.MatchString(r.path) && s.readsAllIntentions(token):
	default:
		s.t.Errorf("%v as %s: got %.400v, and from Consul %.400v", r, token, results[0], results[1])
	}
	return allowed
}

var decidesCall = regexp.MustCompile(`/(authorize|check)`)

// answeredFromCache reports whether Consul's agent has authorized a call with intentions that the token may no longer read.
func (s *sequence) answeredFromCache(token string, r request) bool {
	var call struct{ Target string }
	return strings.HasSuffix(r.path, "/authorize") && json.Unmarshal([]byte(r.body), &call) == nil &&
		s.sides[1].do(as(token, get("/v1/connect/intentions/match?by=destination&name="+call.Target))).status == http.StatusForbidden
}

// readsAllIntentions asks Consul. Such a token may also have calls decided here, whose results follow from what it reads.
func (s *sequence) readsAllIntentions(token string) bool {
	return s.sides[1].do(as(token, get("/v1/connect/intentions/match?by=source&name=a&name=ab&name=b&name=c"))).status == http.StatusOK
}

// expire waits for the end of a token, which must also end its blocking query.
func (s *sequence) expire(token string) {
	ours := s.sides[0]
	ours.client.Timeout = 2 * patience
	query := get(fmt.Sprint("/v1/kv/a?index=", ours.do(as(rootToken, get("/v1/kv/a"))).index))
	if res := ours.do(as(token, query)); res.status != http.StatusForbidden {
		s.t.Errorf("the blocking query of an expired token got %v", res)
	}
	wait.For(s.t, 10*time.Second, "the token has expired in Consul", func() bool {
		return s.sides[1].do(as(token, get("/v1/kv/a"))).status == http.StatusForbidden
	})
	for _, r := range []request{get("/v1/acl/token/self"), get("/v1/kv/a"), putf("kv/a", "1"), putf("acl/token", "{}")} {
		s.compareUse(token, r)
	}
}
