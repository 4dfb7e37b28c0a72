package mesh

import (
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/valid"
	"supercluster/registry/workload"
	"supercluster/xds/callgraph"
)

// suggestFor returns the suggestions for one allowed call to db from each caller of the namespace.
func suggestFor(rules []intention.Rule, callers ...string) *pb.SuggestIntentionsResponse {
	trust := &workload.Trust{Domains: []workload.Domain{
		{Name: "one", Region: "dc1", Local: true}, {Name: "two", Region: "dc2", Tenants: map[string]string{"t": "t"}},
	}}
	part := &pb.GetServiceGraphResponse{}
	for _, name := range callers {
		e := &pb.GraphEdge{Namespace: "n", Destination: "db", Allowed: 1, Encrypted: name != ""}
		if name != "" {
			e.SourceId = workload.Name{Tenant: "t", Namespace: "n", Name: name}.ID("one")
		}
		part.Edges = append(part.Edges, e)
	}
	g := &suggester{
		in: registry.NamespaceKey{Tenant: "t", Namespace: "n"}, trust: trust, out: &pb.SuggestIntentionsResponse{},
		policy: func(string) intention.Policy { return intention.Policy{Rules: rules} },
		exists: func(name string) bool { return name == "taken-db" },
	}
	g.addAll(callgraph.Merge([]*pb.GetServiceGraphResponse{part}, "t", "dc1", trust), "")
	return g.out
}

func TestSuggest_RespectsExistingIntentions(t *testing.T) {
	const allow, deny, audit = pb.IntentionAction_INTENTION_ACTION_ALLOW, pb.IntentionAction_INTENTION_ACTION_DENY, pb.IntentionAction_INTENTION_ACTION_AUDIT
	rule := func(source, prefix string, action pb.IntentionAction, http ...*pb.HTTPRule) intention.Rule {
		callers := intention.Callers{Prefixes: []string{"spiffe://" + prefix}}
		return intention.Rule{Intention: &pb.Intention{Name: "old", Source: source, Http: http}, Action: action, Callers: callers}
	}
	admin := &pb.HTTPRule{Prefix: "/admin"}
	for name, c := range map[string]struct {
		rules    []intention.Rule
		source   string
		warnings int
	}{
		"none":                  {nil, "web", 0},
		"allowed":               {[]intention.Rule{rule("n/*", "", allow)}, "", 0},
		"denied since":          {[]intention.Rule{rule("*", "", deny)}, "", 1},
		"a path is denied":      {[]intention.Rule{rule("*", "", deny, admin)}, "", 1},
		"a path is allowed":     {[]intention.Rule{rule("web", "", allow, admin)}, "", 1},
		"everyone is audited":   {[]intention.Rule{rule("*", "", audit), rule("*", "", allow)}, "web", 0},
		"the caller is audited": {[]intention.Rule{rule("web", "", audit)}, "", 1},
		"denied elsewhere":      {[]intention.Rule{rule("*@dc2", "two/", deny)}, "web@dc1", 0},
	} {
		got, source := suggestFor(c.rules, "web"), ""
		for _, m := range got.GetIntentions() {
			source += m.GetSource()
		}
		if source != c.source || len(got.GetWarnings()) != c.warnings {
			t.Errorf("%s: got %v, want the source %q and %d warnings", name, got, c.source, c.warnings)
		}
	}
}

func TestSuggest_NamesAreValidAndNew(t *testing.T) {
	long := strings.Repeat("a", 53) + "-bbbbbbbb"
	got := suggestFor(nil, "", "web", "taken", long+"1", long+"2")
	names := []string{"taken-db"}
	for _, m := range got.GetIntentions() {
		if err := valid.Label("name", m.GetName()); err != nil || slices.Contains(names, m.GetName()) {
			t.Errorf("the name %q is taken or invalid: %v", m.GetName(), err)
		}
		names = append(names, m.GetName())
	}
	if len(names) != 5 || !slices.Contains(names, "web-db") || len(got.GetWarnings()) != 1 || !strings.Contains(got.GetWarnings()[0], "without a certificate") {
		t.Errorf("got %v", got)
	}
}
