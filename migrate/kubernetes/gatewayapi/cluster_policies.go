package gatewayapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	registrypolicy "supercluster/registry/policy"
)

// policy is a custom resource, and what became of it.
type policy struct {
	Policy
	kind string
	// problem keeps the policy from all gateways, and foreign from those of other namespaces.
	problem, foreign *problem
	// documents counts those that were written for it.
	documents int
	gateways  []*Gateway
}

// use counts a document of the policy.
func (p *policy) use(s *served) {
	if p.documents++; !slices.Contains(p.gateways, s.out) {
		p.gateways = append(p.gateways, s.out)
	}
}

// protects reports whether the policy rejects requests.
func (p *policy) protects() bool { return record.KindNamed(p.kind).Row().Effect == record.Protects }

// refuse records why a policy is not applied, and closes a part of its target.
func (c *cluster) refuse(p *policy, part string, why *problem) {
	p.problem, c.guarded[section{p.Target, part}] = cmp.Or(p.problem, why), true
	c.causes[p.Target] = cmp.Or(c.causes[p.Target], fmt.Sprintf("%s cannot be applied: %s", p.Reference, why.message))
}

func (c *cluster) indexPolicies() {
	c.causes, c.takesConsumers = map[Reference]string{}, map[Reference]bool{}
	all := slices.SortedFunc(slices.Values(c.Policies), func(a, b Policy) int {
		return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.String(), b.String()))
	})
	for _, in := range all {
		if in.Target.Kind == "" {
			continue
		}
		p := &policy{Policy: in}
		why := cmp.Or(in.Invalid, c.Rejected[in.Reference])
		if p.Section != "" && !p.Target.is(apiGroup, "HTTPRoute", "GRPCRoute") {
			p.Section, why = "", "only a rule of an HTTPRoute or a GRPCRoute can be a section"
		}
		if why != "" {
			c.refuse(p, p.Section, &problem{"Invalid", why})
		} else if in.Target.Kind != "Service" {
			c.checkPolicy(p)
		} else if p.kind = string(resourceField(p.Message).Name()); p.protects() {
			c.protected[in.Target] = in.Reference
			access, _ := p.Message.(*pb.Access)
			c.takesConsumers[in.Target] = c.takesConsumers[in.Target] || registrypolicy.TakesConsumers(access)
		}
		if in.Target.Kind != "Service" {
			c.policies[in.Target] = append(c.policies[in.Target], p)
		}
	}
}

func (c *cluster) checkPolicy(p *policy) {
	p.kind = string(resourceField(p.Message).Name())
	target := checkTarget()
	if p.Target.Kind == "Gateway" {
		target.Kind = pb.TargetKind_TARGET_KIND_GATEWAY
	}
	if err := c.valid(targeted(p.Message, target)); err != nil {
		c.refuse(p, p.Section, problemf("Invalid", "%v", err))
		return
	}
	for _, other := range c.policies[p.Target] {
		overlaps := other.Section == p.Section || p.protects() && (other.Section == "" || p.Section == "")
		if other.kind != p.kind || p.kind == "limit" || other.problem != nil || !overlaps {
			continue
		}
		if other.Section == p.Section { // as while a policy is renamed
			p.problem = problemf("Conflicted", "the target already has the policy %s, which stays in effect until it is deleted", other.Name)
			continue
		}
		why := problemf("Conflicted", "the older policy %s applies to the same requests; merge the two", other.Name)
		c.refuse(p, cmp.Or(p.Section, other.Section), why)
		c.refuse(p, p.Section, why)
	}
}

// targeted returns a copy of a policy for a target, with the name of the target.
func targeted(policy proto.Message, target *pb.Target) proto.Message {
	m := proto.Clone(policy).ProtoReflect()
	m.Set(m.Descriptor().Fields().ByName("target"), protoreflect.ValueOfMessage(target.ProtoReflect()))
	m.Set(m.Descriptor().Fields().ByName("name"), protoreflect.ValueOfString(target.GetName()))
	return m.Interface()
}

// checkSections closes a route if a protecting policy names a rule that it lacks, since that may be a misspelling.
func (c *cluster) checkSections(r *route) {
	for _, p := range c.policies[r.Reference] {
		if p.Section == "" || slices.ContainsFunc(r.rules, func(rule *rule) bool { return rule.spec.get("name").value() == p.Section }) {
			continue
		}
		why := problemf("TargetNotFound", "%s has no rule named %q", r.Reference, p.Section)
		if p.problem != nil || p.protects() {
			c.refuse(p, "", why)
		}
		p.problem = cmp.Or(p.problem, why)
	}
}

// policyDocument wraps a policy that is targeted. Only limits can share a target, so the others are named after it.
func (c *cluster) policyDocument(s *served, from Reference, target *pb.Target, m proto.Message) Document {
	name := target.GetName()
	if limit, several := m.(*pb.Limit); several {
		if from.is(ingressGroup, "Ingress") { // it can have one of each scope
			name += " " + limit.GetScope().String()
		}
		name = label(from.Name, name, from.String())
	}
	return c.document(s, from, name, targeted(m, target))
}

func (c *cluster) addGatewayPolicies(s *served) {
	for _, p := range c.policies[s.Reference] {
		if p.problem == nil {
			target := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: s.out.Name}
			s.policies = append(s.policies, c.policyDocument(s, p.Reference, target, c.messageFor(s, p)))
			p.use(s)
		}
	}
}

// policiesFor returns the policies of a route document, or why it must be closed. A policy for the route is overridden by
// one for the rule, and that by the rule's own filters.
func (c *cluster) policiesFor(s *served, r *rule, route *pb.Route) (all []Document, why string) {
	name, target := r.spec.get("name").value(), &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: route.GetName()}
	add := func(from Reference, m proto.Message) {
		d := c.policyDocument(s, from, target, m)
		at := slices.IndexFunc(all, func(other Document) bool { return other.ProtoReflect().Has(resourceField(m)) })
		if _, several := m.(*pb.Limit); at < 0 || several {
			all = append(all, d)
			return
		}
		merged := all[at].ProtoReflect().Mutable(resourceField(m)).Message()
		override(merged, proto.Clone(m).ProtoReflect())
		if _, restricts := m.(*pb.Access); restricts {
			why = fmt.Sprintf("the annotations and %s both restrict access; keep one of them", all[at].From)
		} else if err := c.valid(merged.Interface()); err != nil {
			why = fmt.Sprintf("%s cannot be combined with %s: %v", all[at].From, from, err)
		}
	}
	var used []*policy
	for _, part := range slices.Compact([]string{"", name}) {
		for _, p := range c.policies[r.route.Reference] {
			if p.problem != nil && c.isGuarded(p.Target, name) {
				return nil, fmt.Sprintf("%s cannot be applied: %s", p.Reference, p.problem.message)
			}
			if p.Section != part || p.problem != nil {
				continue
			}
			if refusal := s.refusesForeign(p); refusal != nil {
				p.foreign = refusal
				return nil, fmt.Sprintf("%s cannot be applied: %s", p.Reference, p.foreign.message)
			}
			add(p.Reference, c.messageFor(s, p))
			used = append(used, p)
		}
	}
	transform, resilience := r.policies(route)
	for _, m := range append([]proto.Message{transform, resilience}, r.guards...) {
		if m.ProtoReflect().IsValid() {
			add(r.route.Reference, m)
		}
	}
	for _, p := range used {
		p.use(s)
	}
	return all, why
}

type lockable interface{ GetLocked() []string }

// override replaces the top-level fields of a policy with those of another, unless they are locked. Changes to headers are combined.
func override(policy, specific protoreflect.Message) {
	var locked []string
	if p, ok := policy.Interface().(lockable); ok {
		locked = p.GetLocked()
	}
	specific.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case slices.Contains(locked, string(f.Name())):
		case f.Name() == "locked":
			for _, name := range locked {
				if !slices.Contains(specific.Interface().(lockable).GetLocked(), name) {
					v.List().Append(protoreflect.ValueOfString(name))
				}
			}
			policy.Set(f, v)
		case f.Message() == (*pb.MessageChange)(nil).ProtoReflect().Descriptor():
			combine(policy.Mutable(f).Message().Interface().(*pb.MessageChange), v.Message().Interface().(*pb.MessageChange))
		default:
			policy.Set(f, v)
		}
		return true
	})
}

// combine adds a more specific change to another. A header that it removes or sets loses the values of the other.
func combine(general, specific *pb.MessageChange) {
	h, own := general.GetHeaders(), specific.GetHeaders()
	for _, name := range slices.AppendSeq(slices.Clone(own.GetRemove()), maps.Keys(own.GetSet())) {
		for _, values := range []map[string]string{h.GetSet(), h.GetAdd(), h.GetSetTemplate(), h.GetAddTemplate()} {
			delete(values, name)
		}
	}
	if h != nil {
		h.Remove = slices.DeleteFunc(h.Remove, func(name string) bool { return slices.Contains(own.GetRemove(), name) })
	}
	proto.Merge(general, specific)
}

// refusesForeign returns why a gateway does not apply a policy of another namespace, or nil.
func (s *served) refusesForeign(p *policy) *problem {
	if p.Namespace == s.out.Namespace {
		return nil
	}
	if local := localField(withoutPortable(p.Message).ProtoReflect()); local != "" {
		return problemf("Invalid", "%s cannot be used with %s, because its proxies belong to another namespace", local, s.Reference)
	}
	access, _ := p.Message.(*pb.Access)
	jwt := access.GetJwt()
	if url := cmp.Or(jwt.GetKeys().GetUrl(), jwt.GetIssuer()); jwt != nil && jwt.GetJwks() == "" && !slices.Contains(s.out.Parameters.ForeignIssuers, url) {
		return problemf("Invalid", "%s does not fetch keys from %s for another namespace; put the keys in jwks, "+
			"or ask its owner to add the URL to the parameter foreignIssuers", s.Reference, url)
	}
	if access.GetExternal().GetOrigin() != "" {
		return problemf("Invalid", "%s does not call external.origin for another namespace; name a service instead", s.Reference)
	}
	return nil
}

// localFields would refer to the services, consumers, secrets or files of the gateway's namespace, or run code in its proxies.
var localFields = []protoreflect.Name{"service", "consumers", "consumer", "plans", "login", "lua", "access_log", "file"}

// localField returns the name of one of localFields that a policy sets, or nothing.
func localField(m protoreflect.Message) (name protoreflect.Name) {
	fields := m.Descriptor().Fields()
	for i := 0; i < fields.Len() && name == ""; i++ {
		switch f := fields.Get(i); {
		case !m.Has(f) || f.IsMap():
		case f.FullName() == "supercluster.v1.Waf.service" && m.Get(f).String() == "waf": // the tenant's, and the default
		case slices.Contains(localFields, f.Name()):
			return f.Name()
		case f.Message() != nil && f.IsList():
			for j, list := 0, m.Get(f).List(); j < list.Len() && name == ""; j++ {
				name = localField(list.Get(j).Message())
			}
		case f.Message() != nil:
			name = localField(m.Get(f).Message())
		}
	}
	return name
}

// reportPolicies adds the statuses of the policies that are not for a Service.
func (c *cluster) reportPolicies() {
	for _, all := range c.policies {
		for _, p := range all {
			result := condition(accepted, cmp.Or(p.problem, p.foreign))
			if reason, ok := c.Rejected[p.Target]; ok && result.True {
				result = condition(accepted, problemf("Pending", "the region rejects %s: %s", p.Target, reason))
			}
			if result.True && p.documents == 0 {
				result = condition(accepted, problemf("TargetNotFound", "no gateway of this controller serves %s", p.Target))
			}
			if result.True && p.kind == "limit" && p.documents > 1 {
				result.Message = fmt.Sprintf("the limit is counted separately for each of %d matches and gateways", p.documents)
			}
			access, _ := p.Message.(*pb.Access)
			runsEnvoy := func(g *Gateway) bool { return g.Parameters.Engine == "envoy" }
			if result.True && registrypolicy.NeedsAuthService(access) && slices.ContainsFunc(p.gateways, runsEnvoy) {
				result.Message = "Envoy responds with 503 unless `supercluster auth` runs for the tenant"
			}
			c.out.Statuses[p.Reference] = &Status{Generation: p.Generation, Conditions: []Condition{result}, Gateways: p.gateways}
		}
	}
}
