package consulacl

import (
	"slices"
	"strings"

	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// The names of the kind consul-acl. Besides the ACL endpoints, they stand for the rules that have no native equivalent.
const (
	NameACL      = "acl"
	NameOperator = "operator"
	// AgentNames starts the names of the nodes of agents.
	AgentNames = "agent/"
	// ServiceNames and NodeNames start the names of services and nodes as Consul spells them. The registry maps several
	// spellings to one name, so the Consul API requires a permission on the spelling in addition to that on the instance.
	ServiceNames = "service/"
	NodeNames    = "node/"
	// IntentionNames starts the names for the intentions of services; see IntentionNamesOf. Other APIs ignore them.
	IntentionNames = "intention/"
	// NameSomeIntentions is readable if the intentions of any service are. It stands for the service `*`.
	NameSomeIntentions = IntentionNames + "*"
)

// spellings has the start of these names for each resource.
var spellings = map[string]string{service: ServiceNames, node: NodeNames}

// DefaultMeshPolicy is the mesh policy that the intention `* => *` creates.
const DefaultMeshPolicy = "consul-default"

// maxPrefix is the part of a name that stays readable if the registry adds a hash to it.
const maxPrefix = 46

// nodeInstances starts the names of the instances that stand for nodes.
const nodeInstances = consulname.NodeService + "/"

// target is the kind that a resource maps to, with the verbs of Read and the further ones of Write.
type target struct {
	kind        access.Thing
	read, write []access.Verb
}

var (
	reads  = []access.Verb{access.VerbGet, access.VerbList, access.VerbWatch}
	writes = []access.Verb{access.VerbCreate, access.VerbPut, access.VerbDelete}

	instances = &target{access.KindInstance, reads, append(slices.Clip(writes), access.VerbHeartbeat)}
	ownNames  = &target{access.KindConsulACL, reads, writes}
	// targets lacks the resources whose endpoints are not served.
	targets = map[string]*target{
		service: instances, node: instances, agent: ownNames, "acl": ownNames, "operator": ownNames,
		key:     {access.KindKV, reads, writes},
		event:   {record.KindEvent, reads, writes},
		query:   {record.KindPreparedQuery, reads, writes},
		session: {access.KindLease, reads, instances.write},
	}
)

// pattern returns the native names that a rule is about. It returns false if they are not a name or a prefix.
func (r Rule) pattern() (p access.NameRule[Level], ok bool) {
	p, ok = access.NameRule[Level]{Name: r.Name, Prefix: r.Prefix, Value: r.Level}, true
	switch r.Resource {
	case "acl", "operator":
		p.Name, p.Prefix = r.Resource, false
	case agent:
		p.Name = AgentNames + r.Name
	case service:
		if p.Prefix = true; r.Prefix {
			p.Name, ok = nativePrefix(r.Name, consulname.Service)
			ok = ok && (r.Name == "" || consulname.Service(r.Name[:1]+"x") != "x") // a first character that is dropped
		} else {
			p.Name = consulname.Service(r.Name) + "/"
		}
	case node:
		if r.Prefix {
			p.Name, ok = nativePrefix(r.Name, consulname.Node)
		} else {
			p.Name = consulname.Node(r.Name)
		}
		p.Name = nodeInstances + p.Name
	}
	return p, ok
}

// nativePrefix returns the start of the native form of the names with a prefix.
func nativePrefix(prefix string, native func(string) string) (string, bool) {
	mapped := native(prefix + "x")
	return strings.TrimSuffix(mapped, "x"), len(mapped) == len(prefix)+1 && len(prefix) <= maxPrefix && strings.HasSuffix(mapped, "x")
}

// least returns the level that gives less access.
func least(a, b Level) Level {
	if a == Unset || b == Unset || a == Deny || b == Deny {
		return max(a, b)
	}
	return min(a, b)
}

// merge combines the rules that have the same pattern.
func merge(rules []Rule) (merged []Rule) {
	at := map[Rule]int{}
	for _, r := range rules {
		pattern := Rule{Resource: r.Resource, Name: r.Name, Prefix: r.Prefix}
		if i, ok := at[pattern]; ok {
			merged[i].Level, merged[i].Intentions = max(merged[i].Level, r.Level), max(merged[i].Intentions, r.Intentions)
		} else {
			at[pattern], merged = len(merged), append(merged, r)
		}
	}
	return merged
}

// Compile returns the permissions of a token with the rules of all its policies, roles and identities.
func Compile(rules []Rule) *access.RuleSet {
	rules = merge(rules)
	return permissions(spansOf(rules), intentions(rules))
}

// CompileBoth returns the permissions that each of two lists of rules gives, except for those on intentions.
func CompileBoth(a, b []Rule) *access.RuleSet {
	spans, others := spansOf(merge(a)), spansOf(merge(b))
	for t := range spans {
		spans[t] = overlaps(spans[t], others[t])
	}
	return permissions(spans, nil)
}

type span = access.NameSpan[Level]

// overlaps returns the names that are in both of two sorted lists, with the lesser level. An empty To has no end.
func overlaps(a, b []span) (both []span) {
	for len(a) > 0 && len(b) > 0 {
		if a[0].To == "" || b[0].To != "" && b[0].To < a[0].To {
			a, b = b, a
		}
		s := span{From: max(a[0].From, b[0].From), To: a[0].To, Value: min(a[0].Value, b[0].Value)}
		if max(a[0].Value, b[0].Value) != Deny && (s.To == "" || s.From < s.To) {
			both = append(both, s)
		}
		a = a[1:]
	}
	return both
}

// spansOf returns the level that merged rules give to each range of native names.
func spansOf(rules []Rule) map[*target][]span {
	patterns := map[*target][]access.NameRule[Level]{
		instances: {{Name: nodeInstances, Prefix: true}}, // rules for services do not apply to nodes
	}
	for _, r := range rules {
		p, ok := r.pattern()
		if !ok {
			return nil // Parse rejects the rule
		}
		if t := targets[r.Resource]; t != nil {
			patterns[t] = append(patterns[t], p)
		}
		if r.Resource == service {
			patterns[ownNames] = append(patterns[ownNames], r.intentionPatterns(p)...)
		}
		if start, ok := spellings[r.Resource]; ok {
			patterns[ownNames] = append(patterns[ownNames], access.NameRule[Level]{Name: start + r.Name, Prefix: r.Prefix, Value: r.Level})
		}
	}
	spans := map[*target][]span{}
	for t, list := range patterns {
		spans[t] = access.MostSpecific(list, least)
	}
	return spans
}

// permissions adds some spans to ranges, and compiles the result.
func permissions(spans map[*target][]span, ranges []access.NameRange) *access.RuleSet {
	for t, list := range spans {
		for _, span := range list {
			if span.Value == Get {
				ranges = append(ranges, access.NameRange{Kind: t.kind, Verbs: []access.Verb{access.VerbGet}, From: span.From, To: span.To})
			}
			if span.Value == Read || span.Value == Write {
				ranges = append(ranges, access.NameRange{Kind: t.kind, Verbs: t.read, From: span.From, To: span.To})
			}
			if span.Value == Write {
				ranges = append(ranges, access.NameRange{Kind: t.kind, Verbs: t.write, From: span.From, To: span.To})
			}
		}
	}
	return access.CompileNameRanges(nil, ranges)
}
