package consul

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"supercluster/api/consul/consulacl"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

const (
	// questionsPerRequest keeps a request below the server's limits.
	questionsPerRequest = 512
	// maxGains is the number of permissions that the report names for one token or role.
	maxGains = 5
	// anyEnd stands for the rest of the names that have a prefix, and no rule of their own.
	anyEnd = "zz9"
)

// aclSide has the objects of one side, by kind and ID.
type aclSide map[string]map[string]*aclObject

// aclState is what an import knows about the ACLs of both sides. here follows its writes, also in a dry run.
type aclState struct {
	there, here aclSide
	settings    aclSettings
	// rebuilt is the result of seemsRebuilt, once it is known.
	rebuilt *bool
	region  string
	// catalog has the native names of Consul's services and nodes, by resource and name.
	catalog map[string]map[string]string
	// parsed has the rules of policies by their text, and gains the results of comparisons by their links.
	parsed map[string]ruleTable
	gains  map[string][]string
}

// linked returns a token or role with its roles, and the IDs of the policies of all of them. o can be nil.
func (s aclSide) linked(o *aclObject) (holders []*aclObject, policies []string) {
	if o == nil {
		return nil, nil
	}
	holders = []*aclObject{o}
	for _, l := range o.Roles {
		if role := s[KindRole][l.ID]; role != nil {
			holders = append(holders, role)
		}
	}
	for _, h := range holders {
		for _, l := range h.Policies {
			policies = append(policies, l.ID)
		}
	}
	return holders, policies
}

// links returns the part of a token or role that determines its rules.
func (o *aclObject) links() *aclObject {
	if o == nil {
		return nil
	}
	return &aclObject{
		Policies: o.Policies, Roles: o.Roles,
		ServiceIdentities: o.ServiceIdentities, NodeIdentities: o.NodeIdentities, TemplatedPolicies: o.TemplatedPolicies,
	}
}

// appliesIn reports whether something that is limited to some datacenters applies in one.
func appliesIn(datacenter string, only []string) bool {
	return len(only) == 0 || slices.ContainsFunc(only, func(name string) bool { return strings.EqualFold(name, datacenter) })
}

// rulesOf returns the rules of a token or role in a datacenter. The error names a policy that they lack.
func (a *aclState) rulesOf(s aclSide, o *aclObject, datacenter string) (all ruleTable, err error) {
	all = ruleTable{}
	holders, policies := s.linked(o)
	for _, id := range policies {
		all.addAll(builtinRules(id))
		p := s[KindPolicy][id]
		if p == nil || !appliesIn(datacenter, p.Datacenters) {
			continue
		}
		if a.parsed[p.Rules] == nil {
			var failure error
			if a.parsed[p.Rules], failure = parseRules(p.Rules); failure != nil {
				err = fmt.Errorf("the policy %s: %w", p.Name, failure)
			}
		}
		all.addAll(a.parsed[p.Rules])
	}
	for _, h := range holders {
		for _, id := range h.identities() {
			if appliesIn(datacenter, id.Datacenters) {
				all.addAll(id.rules())
			}
		}
	}
	return all, err
}

// readCatalogNames reads the names that a rule for another spelling could reach here, and the name of the region.
func (m *importer) readCatalogNames(ctx context.Context, a *aclState) error {
	var services map[string]any
	var nodes []struct{ Node string }
	var regions []string
	hidesServices, servicesErr := m.source.get(ctx, "catalog/services", &services)
	hidesNodes, nodesErr := m.source.get(ctx, "catalog/nodes", &nodes)
	_, regionsErr := m.target.get(ctx, "catalog/datacenters", &regions)
	if err := cmp.Or(servicesErr, nodesErr, regionsErr); err != nil {
		return err
	}
	if hidesServices || hidesNodes || m.mayBeFiltered {
		m.report.unverified("access to the services and nodes that Consul hides from the token", "specify a management token")
	}
	a.region, a.catalog = cmp.Or(regions...), map[string]map[string]string{"service": {}, "node": {}}
	for name := range services {
		a.catalog["service"][name] = consulname.Service(name)
	}
	for _, n := range nodes {
		a.catalog["node"][n.Node] = consulname.Node(n.Node)
	}
	return nil
}

// questions covers all names. Between the names of rules, the answers of both sides are constant, except where the
// registry has one name for several spellings.
func (a *aclState) questions(tables ...ruleTable) []consulacl.Question {
	set := map[consulacl.Question]bool{}
	ask := func(resource, name string, registered bool) {
		for _, need := range []string{mayRead, mayList, mayWrite} {
			if need != mayList || resource == "key" {
				set[consulacl.Question{Resource: resource, Name: name, Access: need, Registered: registered}] = true
			}
			if need != mayList && resource == "service" && !registered && name != wildcard {
				set[consulacl.Question{Resource: "intention", Name: name, Access: need}] = true
			}
		}
	}
	ask("acl", "", false)
	ask("operator", "", false)
	for _, resource := range namedResources {
		ask(resource, anyEnd, false)
	}
	for _, t := range tables {
		for p := range t {
			if p.name == "" || !slices.Contains(namedResources, p.resource) {
				continue
			}
			ask(p.resource, p.name, false)
			ask(p.resource, p.name+anyEnd, false)
			for _, name := range a.otherSpellings(p) {
				ask(p.resource, name, true)
			}
		}
	}
	return slices.SortedFunc(maps.Keys(set), func(a, b consulacl.Question) int {
		return cmp.Or(cmp.Compare(a.Resource, b.Resource), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Access, b.Access))
	})
}

// otherSpellings returns the names in the catalog that a pattern matches only by their names in the registry.
func (a *aclState) otherSpellings(p rulePattern) (names []string) {
	toNative := consulname.Service
	if p.resource == "node" {
		toNative = consulname.Node
	}
	whole, start := toNative(p.name), strings.TrimSuffix(toNative(p.name+"x"), "x")
	for name, native := range a.catalog[p.resource] {
		if p.prefix && strings.HasPrefix(native, start) && !strings.HasPrefix(name, p.name) ||
			!p.prefix && native == whole && name != p.name {
			names = append(names, name)
		}
	}
	return names
}

// gained describes what a token or role may do here, but not in Consul. there is nil if Consul does not have it. With
// an accessor, the server evaluates the stored token instead of the links of here.
func (m *importer) gained(ctx context.Context, a *aclState, s subject, there, here *aclObject, accessor string) ([]string, error) {
	key := digest(there.links(), here.links())
	if gains, known := a.gains[key]; known {
		return gains, nil
	}
	theirs, err := a.rulesOf(a.there, there, m.report.Datacenter)
	if err != nil {
		m.report.unverified(s.Kind+" "+m.labels[s], err.Error())
		return nil, nil
	}
	ours, _ := a.rulesOf(a.here, here, a.region) // it only adds names to ask about
	questions := slices.DeleteFunc(a.questions(theirs, ours), func(q consulacl.Question) bool {
		return there != nil && theirs.allows(q, m.config)
	})
	var gains []string
	for batch := range slices.Chunk(questions, questionsPerRequest) {
		answers, err := m.answer(ctx, a, here, accessor, batch)
		if err != nil {
			return nil, err
		}
		for i, q := range batch {
			if i >= len(answers) || answers[i] {
				gains = append(gains, describeAccess(q))
			}
		}
	}
	if gains = slices.Compact(gains); len(gains) > maxGains {
		gains = append(gains[:maxGains], "and more")
	}
	a.gains[key] = gains
	return gains, nil
}

func describeAccess(q consulacl.Question) string {
	if start, isPrefix := strings.CutSuffix(q.Name, anyEnd); isPrefix {
		return fmt.Sprintf("%s %s %q", q.Access, q.Resource, start+wildcard)
	}
	return strings.TrimSuffix(fmt.Sprintf("%s %s %q", q.Access, q.Resource, q.Name), ` ""`)
}

// answer asks a server what a token may do. A dry run has not stored the policies, so it computes the answers.
func (m *importer) answer(
	ctx context.Context, a *aclState, o *aclObject, accessor string, questions []consulacl.Question,
) (answers []bool, err error) {
	if m.DryRun {
		holder := a.predict(o)
		for _, q := range questions {
			allowed, _ := q.Allowed(holder, predictedTenant, predictedTenant) // the questions are valid
			answers = append(answers, allowed)
		}
		return answers, nil
	}
	inquiry := struct {
		*aclObject
		Questions []consulacl.Question
	}{o.links(), questions}
	if accessor != "" {
		inquiry.aclObject = &aclObject{AccessorID: accessor}
	}
	_, err = m.target.call(ctx, http.MethodPost, "internal/acl/permissions", nil, inquiry, &answers)
	return answers, err
}

const predictedTenant = "predicted"

// predict returns the permissions that a server would give a token or role.
func (a *aclState) predict(o *aclObject) *access.Principal {
	var rules []consulacl.Rule
	holders, policies := a.here.linked(o)
	for _, id := range policies {
		p := a.here[KindPolicy][id]
		if level := map[string]string{managementPolicy: mayWrite, readOnlyPolicy: mayRead}[id]; level != "" {
			p = &aclObject{Rules: consulacl.Everything(level)}
		}
		if p == nil || !appliesIn(a.region, p.Datacenters) {
			continue
		}
		if parsed, err := consulacl.Parse(p.Rules); err == nil {
			rules = append(rules, parsed.Rules...)
		}
	}
	for _, h := range holders {
		for _, id := range h.identities() {
			if appliesIn(a.region, id.Datacenters) {
				own, _ := consulacl.Template(id.TemplateName, id.TemplateVariables.Name)
				rules = append(rules, own...)
			}
		}
	}
	if a.settings.EnableKeyListPolicy {
		rules = consulacl.WithKeyListPolicy(rules)
	}
	return &access.Principal{Rights: access.NewRights([]access.Source{{Tenant: predictedTenant, Rules: consulacl.Compile(rules)}})}
}
