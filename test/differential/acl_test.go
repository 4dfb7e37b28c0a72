package differential

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/scale"
)

const (
	tokensPerSeed    = 40
	requestsPerToken = 40
	rootToken        = "dddddddd-0000-0000-0000-000000000001"
)

// aclNames are the names of all resources. Some are prefixes of others, and some only if letter case is ignored.
var aclNames = []string{"a", "ab", "Abc", "B_a", "b-A-c"}

// aclRule is a rule for a name or a prefix.
type aclRule struct{ resource, name, policy string }

// shadows reports whether a rule limits another spelling of the name of a node or service. The registry has one name for
// all of them, so the limit then applies to this one too.
func (r aclRule) shadows(resource, name string) bool {
	matches := func(name, pattern string) bool {
		return r.resource == resource && name == pattern || r.resource == resource+"_prefix" && strings.HasPrefix(name, pattern)
	}
	fold := strings.ToLower
	if resource == "service" {
		fold = func(s string) string { return strings.ReplaceAll(strings.ToLower(s), "_", "-") }
	}
	return r.policy != "write" && matches(fold(name), fold(r.name)) && !matches(name, r.name)
}

// aclPair is two servers with the same data and ACLs.
type aclPair struct {
	*rand.Rand
	t     *testing.T
	sides [2]*side // SuperCluster, then Consul
	// policies has the text of those of the current token, and token its secret.
	policies []string
	token    string
	// named has the rules of these policies that have names.
	named    []aclRule
	outcomes map[bool]int
	// stricter counts the differences that shadows explains.
	stricter int
}

// TestDifferential_ConsulACLs gives tokens random policies, roles and identities. Both servers must allow the
// same writes, and show the same data.
func TestDifferential_ConsulACLs(t *testing.T) {
	server := serverBinary(t)
	consul := need.Program(t, "tools/third-party.sh consul", "../../.tools/bin/consul", "consul")
	seeds := scale.Seeds(t, 1)
	var allowed, denied, stricter int
	for seed := range seeds {
		// Each seed has its own servers, because the policies of all seeds would exceed the limit of a namespace.
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			p := startACLPair(t, consul, server)
			p.Rand = rand.New(rand.NewPCG(uint64(seed), 0))
			for n := range tokensPerSeed {
				p.createToken(fmt.Sprintf("%d-%d", seed, n), seed*tokensPerSeed+n)
				for range requestsPerToken {
					p.compare()
				}
				if t.Failed() {
					t.Fatalf("token %d with the policies\n%s", n, strings.Join(p.policies, "--\n"))
				}
			}
			allowed, denied, stricter = allowed+p.outcomes[true], denied+p.outcomes[false], stricter+p.stricter
		})
	}
	if min(allowed, denied) < (allowed+denied)/5 {
		t.Errorf("%d requests were allowed and %d denied, so the generator is one-sided", allowed, denied)
	}
	t.Logf("Consul allowed %d requests and denied %d; a rule for another spelling limited %d", allowed, denied, stricter)
	if stricter > allowed/10 {
		t.Error("too many differences are put down to spellings")
	}
}

func startACLPair(t *testing.T, consul, server string) *aclPair {
	group := procs.GroupFor(t)
	ports, err := procs.FreePorts(10)
	must(t, err)
	at := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	p := &aclPair{t: t, sides: [2]*side{newSide(t, at(0), ""), newSide(t, at(7), "")}, outcomes: map[bool]int{}}
	ours, err := group.Start("supercluster", server, "dev", "--data-dir", filepath.Join(group.Dir, "data"), "--http", at(0), "--dns", at(1), "--grpc", at(2),
		"--raft", at(3), "--admin", at(4), "--federation", at(5), "--probe", at(6), "--vault", "", "--etcd", "")
	must(t, err)
	theirs, err := group.Start("consul", consul, "agent", "-dev", "-bind=127.0.0.1", "-node=n1", "-log-level=err", "-hcl", fmt.Sprintf(
		`disable_update_check=true connect{enabled=false} ports{http=%d server=%d serf_lan=%d dns=-1 serf_wan=-1 grpc=-1} `+
			`acl{enabled=true default_policy="deny" tokens{master=%[4]q agent=%[4]q}}`, ports[7], ports[8], ports[9], rootToken))
	must(t, err)
	p.sides[0].await(ours, request{http.MethodPut, "/v1/acl/bootstrap", `{"BootstrapSecret": "` + rootToken + `"}`}, rootToken)
	p.sides[1].await(theirs, as(rootToken, get("/v1/acl/tokens")), "Master Token")
	p.sides[1].await(theirs, as(rootToken, get("/v1/health/node/n1")), "serfHealth")
	p.seed()
	return p
}

func as(token string, r request) request {
	r.path += map[bool]string{true: "&", false: "?"}[strings.Contains(r.path, "?")] + "token=" + token
	return r
}

func putf(path, format string, args ...any) request {
	return request{http.MethodPut, "/v1/" + path, fmt.Sprintf(format, args...)}
}

func aclRegistration(node, service string) request {
	return putf("catalog/register", `{"Node": %q, "Address": "192.0.2.1", "Service": {"Service": %q, "Tags": ["item:service/%[1]s/%[2]s"]}, `+
		`"Check": {"CheckID": "item:check/%[1]s/%[2]s", "Name": "check", "ServiceID": %[2]q}}`, node, service)
}

// asRoot sends a request to both sides. With a name, it keeps the ID in the response under that placeholder.
func (p *aclPair) asRoot(r request, name string) {
	for _, s := range p.sides {
		delete(s.ids, name)
		res := s.do(as(rootToken, r))
		if res.status != http.StatusOK {
			p.t.Fatalf("%v on %s: %v", r, s.http, res)
		}
		if name != "" {
			var created struct{ ID string }
			must(p.t, json.Unmarshal([]byte(res.body), &created))
			s.ids[name] = created.ID
		}
	}
}

// seedSession spells some nodes differently than the catalog. Consul's rules apply to the spelling of the session.
func (p *aclPair) seedSession(i int) {
	node := aclNames[i]
	if i%2 == 1 {
		node = strings.ToUpper(node)
	}
	p.asRoot(putf("session/create", `{"Name": "item:session-%s", "Node": %[1]q, "Checks": []}`, node), placeholder(sessionID, i))
}

// restoreNode undoes any write to a node, or to another spelling of it.
func (p *aclPair) restoreNode(i int, spelled string) {
	p.asRoot(putf("session/destroy/"+placeholder(sessionID, i), ""), "")
	for _, name := range slices.Compact([]string{aclNames[i], spelled}) {
		p.asRoot(putf("catalog/deregister", `{"Node": %q}`, name), "")
	}
	p.seedNode(i)
	p.seedSession(i)
}

func aclQuery(name string) string {
	return fmt.Sprintf(`{"Name": %q, "Service": {"Service": "item:query-%[1]s"}}`, name)
}

// seedNode has the effect of aclRegistration for each service, in one write.
func (p *aclPair) seedNode(i int) {
	ops := fmt.Sprintf(`{"Node": {"Verb": "set", "Node": {"Node": %q, "Address": "192.0.2.1", "Datacenter": "dc1"}}}`, aclNames[i])
	for _, service := range aclNames {
		ops += fmt.Sprintf(`, {"Service": {"Verb": "set", "Node": %q, "Service": {"ID": %q, "Service": %[2]q, "Tags": ["item:service/%[1]s/%[2]s"]}}}, `+
			`{"Check": {"Verb": "set", "Check": {"Node": %[1]q, "CheckID": "item:check/%[1]s/%[2]s", "Name": "check", "ServiceID": %[2]q}}}`, aclNames[i], service)
	}
	p.asRoot(putf("txn", "[%s]", ops), "")
}

func (p *aclPair) seedKeys() {
	for _, name := range aclNames {
		p.asRoot(putf("kv/"+name, "1"), "")
	}
}

func (p *aclPair) seed() {
	p.seedKeys()
	for i, name := range aclNames {
		p.seedNode(i)
		p.seedSession(i)
		p.asRoot(request{http.MethodPost, "/v1/query", aclQuery(name)}, placeholder(queryID, i))
	}
}

func (p *aclPair) pick(from ...string) string { return from[p.IntN(len(from))] }

// spell returns a name as it is, or in another letter case, or with hyphens and underscores exchanged.
func (p *aclPair) spell(name string) string {
	return p.pick(name, name, name, strings.ToUpper(name), strings.ToLower(name), strings.NewReplacer("-", "_", "_", "-").Replace(name))
}

// rules returns the text of a random policy.
func (p *aclPair) rules() (text string) {
	level := func() string { return p.pick("read", "write", "write", "deny") }
	for range 4 + p.IntN(10) {
		resource := p.pick("key", "key", "service", "service", "node", "node", "session", "event", "query", "agent")
		name, policy := p.spell(p.pick(append([]string{"", "", "", "", "n", "n1", "b", "b-"}, aclNames...)...)), level()
		if resource == "key" && p.IntN(8) == 0 {
			policy = "list"
		}
		if name == "" || p.IntN(2) == 0 {
			resource += "_prefix"
		}
		text += fmt.Sprintf("%s %q { policy = %q }\n", resource, name, policy)
		p.named = append(p.named, aclRule{resource, name, policy})
	}
	for _, resource := range []string{"acl", "operator"} {
		if p.IntN(3) == 0 {
			text += fmt.Sprintf("%s = %q\n", resource, level())
		}
	}
	return text
}

func (p *aclPair) createToken(label string, n int) {
	p.policies, p.named, p.token = nil, nil, placeholder("eeeeeeee", n)
	policy := func() string {
		name, rules := fmt.Sprintf("policy-%s-%d", label, len(p.policies)), p.rules()
		datacenters := p.pick("[]", "[]", "[]", `["dc1"]`, `["dc2"]`)
		p.policies = append(p.policies, "# "+datacenters+"\n"+rules)
		p.asRoot(putf("acl/policy", `{"Name": %q, "Rules": %q, "Datacenters": %s}`, name, rules, datacenters), "")
		return fmt.Sprintf(`{"Name": %q}`, name)
	}
	identity := p.pick("", "", fmt.Sprintf(`{"ServiceName": %q}`, strings.ToLower(p.pick(aclNames...))))
	p.asRoot(putf("acl/role", `{"Name": "role-%s", "Policies": [%s], "ServiceIdentities": [%s]}`, label, policy(), identity), "")
	p.asRoot(putf("acl/token", `{"SecretID": %q, "Policies": [%s], "Roles": [{"Name": "role-%s"}]}`, p.token, policy(), label), "")
	p.policies = append(p.policies, identity)
}

// These match the names of what a response shows.
var (
	items     = regexp.MustCompile(`item:[\w/-]+|"Key":"[\w-]+"|"Name":"n1"`)
	nodeItems = regexp.MustCompile(`item:[\w/-]+|"Node":"[\w-]+"`)
	bareItems = regexp.MustCompile(`"((?i:[ab][abc_-]*)|consul)"`)
)

// visible returns what a read shows. Where Consul returns nothing, SuperCluster may deny the request.
func visible(r request, res response) []string {
	pattern := items
	switch {
	case res.status != http.StatusOK:
		return nil
	case strings.HasSuffix(r.path, "?keys"), r.path == "/v1/catalog/services":
		pattern = bareItems
	case strings.HasPrefix(r.path, "/v1/catalog/node"), r.path == "/v1/txn":
		pattern = nodeItems
	}
	found := pattern.FindAllString(strings.Join(strings.Fields(res.body), ""), -1)
	slices.Sort(found)
	return slices.Compact(found)
}

// shadowed reports whether a rule of the current token shadows one of some nodes or services.
func (p *aclPair) shadowed(resource string, names ...string) bool {
	return slices.ContainsFunc(p.named, func(r aclRule) bool {
		return slices.ContainsFunc(names, func(name string) bool { return r.shadows(resource, name) })
	})
}

// itemShadowed is shadowed for the node and the service of an item in the response to a request.
func (p *aclPair) itemShadowed(r request, item string) bool {
	if parts := strings.Split(item, "/"); len(parts) == 3 {
		return p.shadowed("node", parts[1]) || p.shadowed("service", parts[2])
	}
	parts := strings.Split(item, `"`)
	if r.path == "/v1/catalog/services" {
		return p.shadowed("service", parts[1])
	}
	return len(parts) == 5 && parts[1] != "Key" && p.shadowed("node", parts[3])
}

// compare sends one random request with the current token, and restores what it may have changed.
func (p *aclPair) compare() {
	i := p.IntN(len(aclNames))
	name, session, query := p.spell(aclNames[i]), placeholder(sessionID, i), placeholder(queryID, i)
	switch p.IntN(30) {
	case 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10:
		p.compareRead(get("/v1/" + p.pick(
			"kv/"+name, "kv/"+name+"?recurse", "kv/?keys", "catalog/nodes", "catalog/services", "catalog/service/"+name, "catalog/node/"+name,
			"health/service/"+name, "health/checks/"+name, "health/node/"+name, "health/state/any", "session/list", "session/info/"+session,
			"session/node/"+name, "query", "query/"+query, "query/"+name+"/explain", "agent/members")))
	case 11:
		p.compareRead(putf("txn", `[{"Node": {"Verb": "get", "Node": {"Node": %q}}}]`, name))
	case 12, 13:
		p.compareStatus(get("/v1/" + p.pick("agent/self", "agent/self", "acl/policy/00000000-0000-0000-0000-000000000001", "operator/raft/configuration")))
	case 14, 15, 16:
		p.compareKeys(name)
	case 17, 18, 19, 20, 21, 22, 23:
		p.compareCatalog(i, name)
	case 24:
		p.compareStatus(putf("event/fire/"+name, ""))
	case 25:
		p.compareStatus(putf("session/renew/"+session, ""))
	case 26:
		if p.compareStatus(putf("session/destroy/"+session, "")) {
			p.seedSession(i)
		}
	case 27:
		p.compareStatus(putf("session/create", `{"Node": %q, "Checks": [], "Name": "other"}`, name))
		for _, s := range p.sides {
			s.destroySessions("other")
		}
	case 28:
		if p.compareStatus(putf("query/"+query, "%s", aclQuery(name))) {
			p.asRoot(putf("query/"+query, "%s", aclQuery(aclNames[i])), "")
		}
	default:
		p.compareStatus(putf("acl/token", `{}`))
	}
}

func (p *aclPair) compareKeys(name string) {
	switch p.IntN(4) {
	case 0:
		p.compareStatus(putf("kv/"+name, "1"))
	case 1:
		p.compareStatus(putf("txn", `[{"KV": {"Verb": "set", "Key": %q}}, {"KV": {"Verb": "set", "Key": %q}}]`, p.pick(aclNames...), name))
	default:
		if p.compareStatus(request{http.MethodDelete, "/v1/kv/" + name + p.pick("", "?recurse"), ""}) {
			p.seedKeys()
		}
	}
}

// compareCatalog writes to a spelling of the node with an index.
func (p *aclPair) compareCatalog(i int, node string) {
	stored := p.pick(aclNames...)
	service := p.spell(stored)
	txn := func(kind, format string, args ...any) request {
		return putf("txn", `[{%q: {"Verb": "set", %s}}]`, kind, fmt.Sprintf(format, args...))
	}
	writes := []request{
		putf("catalog/register", `{"Node": %q, "Address": "192.0.2.1", "NodeMeta": {"changed": "1"}}`, node),
		putf("catalog/register", `{"Node": %q, "SkipNodeUpdate": true, "Check": {"Name": "new"}}`, node),
		putf("catalog/deregister", `{"Node": %q}`, node),
		txn("Node", `"Node": {"Node": %q, "Address": "192.0.2.1"}`, node),
		txn("Check", `"Check": {"Node": %q, "CheckID": "new", "Name": "new"}`, node),
		aclRegistration(node, service), // this and the following ones also depend on the service
		putf("catalog/register", `{"Node": %q, "Address": "192.0.2.1", "SkipNodeUpdate": true, "Service": {"ID": %q, "Service": %q}}`, node, stored, service),
		putf("catalog/deregister", `{"Node": %q, "ServiceID": %q}`, node, stored),
		putf("catalog/deregister", `{"Node": %q, "CheckID": "item:check/%s/%s"}`, node, aclNames[i], stored),
		txn("Service", `"Node": %q, "Service": {"ID": %q, "Service": %[2]q}`, aclNames[i], service),
	}
	n := p.IntN(len(writes))
	if p.compareWrite(writes[n], p.shadowed("node", node) || n > 4 && p.shadowed("service", stored, service)) {
		p.restoreNode(i, node)
	}
}

func (s *side) destroySessions(name string) {
	var sessions []struct{ ID, Name string }
	must(s.t, json.Unmarshal([]byte(s.do(as(rootToken, get("/v1/session/list"))).body), &sessions))
	for _, session := range sessions {
		if session.Name == name {
			s.do(as(rootToken, putf("session/destroy/"+session.ID, "")))
		}
	}
}

func (p *aclPair) compareRead(r request) {
	if strings.HasPrefix(r.path, "/v1/query") && strings.Contains(strings.Join(p.policies, ""), `acl = "write"`) {
		return // Consul shows such a token all queries, because it could give itself any permission
	}
	ours, theirs := p.sides[0].do(as(p.token, r)), p.sides[1].do(as(p.token, r))
	got, all := visible(r, ours), visible(r, theirs)
	want := slices.DeleteFunc(slices.Clone(all), func(item string) bool { return !slices.Contains(got, item) && p.itemShadowed(r, item) })
	if len(want) < len(all) {
		p.stricter++
	}
	if p.outcomes[len(all) > 0]++; !slices.Equal(got, want) || max(ours.status, theirs.status) > http.StatusConflict {
		p.t.Errorf("%v shows %v (%d), and in Consul %v (%d)", r, got, ours.status, all, theirs.status)
	}
}

// A denied deregistration of something that does not exist has an error of its own. afterACLs matches the errors of
// requests that were allowed, but that name a missing node or a second spelling of a service.
var (
	denial    = regexp.MustCompile(`(?i)permission denied|unknown (service|check)`)
	afterACLs = regexp.MustCompile(`Missing node registration|collides with`)
)

// compareStatus reports whether the request was allowed.
func (p *aclPair) compareStatus(r request) bool { return p.compareWrite(r, false) }

// compareWrite is compareStatus for a request that SuperCluster may deny if one of its names is shadowed.
func (p *aclPair) compareWrite(r request, shadowed bool) bool {
	ours, theirs := p.sides[0].do(as(p.token, r)), p.sides[1].do(as(p.token, r))
	allows := func(res response) bool {
		denied := res.status != http.StatusOK && denial.MatchString(res.body)
		if res.status != http.StatusOK && !denied && !afterACLs.MatchString(res.body) {
			p.t.Errorf("%v: %v", r, res)
		}
		return !denied
	}
	got, want := allows(ours), allows(theirs)
	switch p.outcomes[want]++; {
	case got == want:
	case want && shadowed:
		p.stricter++
	default:
		p.t.Errorf("%v: got %.300v, and from Consul %.300v", r, ours, theirs)
	}
	return got || want
}
