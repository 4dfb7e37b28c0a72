package consul

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/hashicorp/hcl"

	"supercluster/api/consul/consulacl"
	"supercluster/internal/base/hcltree"
)

// This file decides as Consul does. It shares no logic with package consulacl, whose results are compared with it.

// The policies of rules.
const (
	mayRead  = "read"
	mayList  = "list"
	mayWrite = "write"
	mayNot   = "deny"
)

// readOnlyPolicy is the ID of Consul's policy builtin/global-read-only.
const readOnlyPolicy = "00000000-0000-0000-0000-000000000002"

// namedResources are those whose rules have names.
var namedResources = []string{"agent", "event", "key", "node", "query", "service", "session"}

// rank orders the policies of rules with the same pattern. The higher one applies.
func rank(policy string) int {
	return slices.Index([]string{mayRead, mayList, mayWrite, mayNot}, policy)
}

// rulePattern is what a rule is about. The resource "intention" holds the explicit intentions of a rule for a service.
type rulePattern struct {
	resource, name string
	prefix         bool
}

// ruleTable has the policy for each pattern.
type ruleTable map[rulePattern]string

func (t ruleTable) add(p rulePattern, policy string) {
	if policy = strings.ToLower(policy); rank(policy) > rank(t[p]) {
		t[p] = policy
	}
}

func (t ruleTable) addAll(other ruleTable) {
	for p, policy := range other {
		t.add(p, policy)
	}
}

// find returns the policy of the most specific rule for a name, or "".
func (t ruleTable) find(resource, name string) string {
	at := func(name string, prefix bool) string {
		policy := t[rulePattern{resource, name, prefix}]
		if resource != "intention" || policy != "" {
			return policy
		}
		return map[string]string{mayRead: mayRead, mayWrite: mayRead, mayNot: mayNot}[t[rulePattern{"service", name, prefix}]]
	}
	policy := at(name, false)
	for end := len(name); policy == "" && end >= 0; end-- {
		policy = at(name[:end], true)
	}
	return policy
}

// allows answers a question for a token with these rules.
func (t ruleTable) allows(q consulacl.Question, config sourceConfig) bool {
	policy := t.find(q.Resource, q.Name)
	switch {
	case policy == "":
		return config.allowsByDefault && q.Resource != "acl"
	case policy == mayNot:
		return false
	case q.Access == mayList && !config.keyListPolicy:
		return true
	}
	return rank(policy) >= rank(q.Access)
}

type ruleBlock struct {
	Name               string `hcl:",key"`
	Policy, Intentions string
	Sentinel           struct{ Code string }
}

type policyDocument struct {
	ACL, Operator string
	Agent         []*ruleBlock `hcl:"agent,expand"`
	AgentPrefix   []*ruleBlock `hcl:"agent_prefix,expand"`
	Event         []*ruleBlock `hcl:"event,expand"`
	EventPrefix   []*ruleBlock `hcl:"event_prefix,expand"`
	Key           []*ruleBlock `hcl:"key,expand"`
	KeyPrefix     []*ruleBlock `hcl:"key_prefix,expand"`
	Node          []*ruleBlock `hcl:"node,expand"`
	NodePrefix    []*ruleBlock `hcl:"node_prefix,expand"`
	Query         []*ruleBlock `hcl:"query,expand"`
	QueryPrefix   []*ruleBlock `hcl:"query_prefix,expand"`
	Service       []*ruleBlock `hcl:"service,expand"`
	ServicePrefix []*ruleBlock `hcl:"service_prefix,expand"`
	Session       []*ruleBlock `hcl:"session,expand"`
	SessionPrefix []*ruleBlock `hcl:"session_prefix,expand"`
}

var errUnreadableRules = errors.New("its rules cannot be read")

// parseRules reads a policy with the decoder that Consul uses.
func parseRules(text string) (ruleTable, error) {
	if len(text) > 8*consulacl.MaxRules {
		return nil, errUnreadableRules
	}
	if !json.Valid([]byte(text)) { // the decoder does not limit the depth, and both checks do
		if _, err := hcltree.Parse([]byte(text)); err != nil {
			return nil, errUnreadableRules
		}
	}
	var d policyDocument
	if hcl.Decode(&d, text) != nil {
		return nil, errUnreadableRules
	}
	t := ruleTable{}
	t.add(rulePattern{"acl", "", true}, d.ACL)
	t.add(rulePattern{"operator", "", true}, d.Operator)
	for resource, lists := range map[string][2][]*ruleBlock{
		"agent": {d.Agent, d.AgentPrefix}, "event": {d.Event, d.EventPrefix}, "key": {d.Key, d.KeyPrefix}, "node": {d.Node, d.NodePrefix},
		"query": {d.Query, d.QueryPrefix}, "service": {d.Service, d.ServicePrefix}, "session": {d.Session, d.SessionPrefix},
	} {
		for i, blocks := range lists {
			for _, b := range blocks {
				if b.Sentinel.Code != "" && strings.EqualFold(b.Policy, mayWrite) { // it can deny any write
					b.Policy = mayList
				}
				t.add(rulePattern{resource, b.Name, i == 1}, b.Policy)
				if resource == "service" {
					t.add(rulePattern{"intention", b.Name, i == 1}, b.Intentions)
				}
			}
		}
	}
	return t, nil
}

// onEverything returns rules that give a policy for all names of some resources.
func onEverything(policy string, resources ...string) ruleTable {
	t := ruleTable{}
	for _, resource := range resources {
		t.add(rulePattern{resource, "", true}, policy)
	}
	return t
}

// builtinRules returns nil for the ID of any other policy.
func builtinRules(id string) ruleTable {
	policy := map[string]string{managementPolicy: mayWrite, readOnlyPolicy: mayRead}[id]
	if policy == "" {
		return nil
	}
	return onEverything(policy, slices.Concat(namedResources, []string{"acl", "operator", "intention"})...)
}

// identity is a service or node identity, or a templated policy.
type identity struct {
	ServiceName, NodeName, TemplateName, Datacenter string
	TemplateVariables                               struct{ Name string }
	Datacenters                                     []string
}

// identities returns those of a token or role as templated policies.
func (o *aclObject) identities() (all []identity) {
	data, _ := json.Marshal(slices.Concat(o.ServiceIdentities, o.NodeIdentities, o.TemplatedPolicies)) // they were decoded from JSON
	_ = json.Unmarshal(data, &all)                                                                     // a malformed one gives no rules
	for i := range all {
		switch id := &all[i]; {
		case id.ServiceName != "":
			id.TemplateName, id.TemplateVariables.Name = "builtin/service", id.ServiceName
		case id.NodeName != "":
			id.TemplateName, id.TemplateVariables.Name, id.Datacenters = "builtin/node", id.NodeName, []string{id.Datacenter}
		}
	}
	return all
}

func (id identity) rules() (t ruleTable) {
	name := id.TemplateVariables.Name
	switch id.TemplateName {
	case "builtin/service":
		t = onEverything(mayRead, "service", "node")
		t.add(rulePattern{"service", name, false}, mayWrite)
		t.add(rulePattern{"service", name + "-sidecar-proxy", false}, mayWrite)
	case "builtin/node":
		t = onEverything(mayRead, "service")
		t.add(rulePattern{"node", name, false}, mayWrite)
	case "builtin/api-gateway":
		t = onEverything(mayRead, "service", "node")
		t.add(rulePattern{"service", name, false}, mayWrite)
	case "builtin/dns":
		t = onEverything(mayRead, "service", "node", "query")
	case "builtin/nomad-client":
		t = onEverything(mayRead, "agent", "node", "key")
		t.addAll(onEverything(mayWrite, "service"))
	case "builtin/nomad-server":
		t = onEverything(mayRead, "agent", "node")
		t.addAll(onEverything(mayWrite, "service", "acl"))
	}
	return t
}
