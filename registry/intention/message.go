package intention

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
)

// Message returns the policy of one port as the built-in proxy receives it. It has only the effective rules.
func (p Policy) Message() *pb.BuiltinIntentions {
	m := &pb.BuiltinIntentions{Strict: p.Strict, DefaultAction: p.DefaultAction, Members: p.Members.Message()}
	for _, r := range p.Effective() {
		rule := &pb.BuiltinIntentionRule{Name: r.Intention.GetName(), Action: r.Action, Rank: int32(r.Rank), Callers: r.Message()}
		if r.Requests != nil {
			rule.Requests = r.Requests.message()
		}
		m.Rules = append(m.Rules, rule)
	}
	for _, veto := range p.Vetoes {
		m.Vetoes = append(m.Vetoes, veto.Message())
	}
	return m
}

// Message returns the set as the built-in proxy receives it.
func (c Callers) Message() *pb.BuiltinCallers {
	return &pb.BuiltinCallers{Everyone: c.Everyone, Ids: c.IDs, Prefixes: c.Prefixes}
}

func (c Condition) message() *pb.BuiltinCondition {
	m := &pb.BuiltinCondition{Operator: pb.BuiltinCondition_Operator(c.Op) + 1, Subject: c.Subject, Value: c.Value}
	for _, part := range c.Parts {
		m.Parts = append(m.Parts, part.message())
	}
	return m
}

// CallersOf is the inverse of Callers.Message.
func CallersOf(m *pb.BuiltinCallers) Callers {
	return Callers{Everyone: m.GetEveryone(), IDs: m.GetIds(), Prefixes: m.GetPrefixes()}
}

// PolicyOf is the inverse of Policy.Message. It compiles the expressions, so that deciding a request allocates nothing.
func PolicyOf(m *pb.BuiltinIntentions) (Policy, error) { return patterns{}.policy(m) }

// patterns has the compiled expressions by their text, since many rules have the same ones.
type patterns map[string]*regexp.Regexp

func (known patterns) policy(m *pb.BuiltinIntentions) (p Policy, err error) {
	p.Strict, p.DefaultAction, p.Members = m.GetStrict(), m.GetDefaultAction(), CallersOf(m.GetMembers())
	for _, r := range m.GetRules() {
		rule := Rule{Intention: &pb.Intention{Name: r.GetName()}, Action: r.GetAction(), Rank: Rank(r.GetRank())}
		rule.Callers = CallersOf(r.GetCallers())
		if precedence(rule.Action) < 0 {
			return Policy{}, fmt.Errorf("intention %q has no valid action", r.GetName())
		}
		if r.GetRequests() != nil {
			requests, err := known.condition(r.GetRequests())
			if err != nil {
				return Policy{}, fmt.Errorf("intention %q: %w", r.GetName(), err)
			}
			rule.Requests = &requests
		}
		p.Rules = append(p.Rules, rule)
	}
	for _, v := range m.GetVetoes() {
		veto, failed := known.policy(v)
		p.Vetoes, err = append(p.Vetoes, veto), cmp.Or(err, failed)
	}
	return p, err
}

func (known patterns) condition(m *pb.BuiltinCondition) (c Condition, err error) {
	if op := m.GetOperator(); op < pb.BuiltinCondition_OPERATOR_ALL || op > pb.BuiltinCondition_OPERATOR_DIFFERS {
		return c, fmt.Errorf("%v is not a valid operator", op)
	}
	c = compare(m.GetSubject(), Op(m.GetOperator()-1), m.GetValue())
	if c.Op == Matches || c.Op == Differs {
		if known[c.Value] == nil {
			known[c.Value], err = regexp.Compile(whole(c.Value))
		}
		c.pattern = known[c.Value]
	}
	for _, p := range m.GetParts() {
		part, failed := known.condition(p)
		c.Parts, err = append(c.Parts, part), cmp.Or(err, failed)
	}
	return c, err
}

// OfCaller returns the policy without the rules for other callers. It decides the calls of that caller in the same way.
// byRequest is false if the decision is the same for all requests.
func (p Policy) OfCaller(caller string) (own Policy, byRequest bool) {
	own = p.MapRules(func(all []Rule) (rules []Rule) {
		for _, r := range all {
			if r.Has(caller) {
				rules = append(rules, r)
				if r.Requests == nil && r.Action != Audit { // it decides all that reaches it
					break
				}
			}
		}
		byRequest = byRequest || slices.ContainsFunc(rules, readsRequests)
		return rules
	})
	return own, byRequest
}

// ReadsRequests reports whether an effective rule of a port depends on the request.
func (p Policy) ReadsRequests() bool {
	return slices.ContainsFunc(p.Effective(), readsRequests) || slices.ContainsFunc(p.Vetoes, Policy.ReadsRequests)
}
