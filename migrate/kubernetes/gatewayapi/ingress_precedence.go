package gatewayapi

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

// rivalPolicies returns the policies of a namespace that can have the same settings as annotations.
func (c *cluster) rivalPolicies(namespace string) (all []Policy) {
	for _, p := range c.Policies {
		switch p.Message.(type) {
		case *pb.Transform, *pb.Resilience:
			if p.Namespace == namespace && p.Invalid == "" {
				all = append(all, p)
			}
		}
	}
	slices.SortFunc(all, func(a, b Policy) int { return compareReferences(a.Reference, b.Reference) })
	return all
}

// rivalsAt returns those that target the Ingress of a location, one of its Services or their namespace.
func (a *annotations) rivalsAt(l location) []Policy {
	service, _ := a.cluster.backendOf(a.in.Namespace, l.backend)
	targets := []Reference{a.in.Reference, service}
	if l.canary != nil {
		service, _ = a.cluster.backendOf(a.in.Namespace, l.canary.backend)
		targets = append(targets, service)
	}
	return slices.DeleteFunc(slices.Clone(a.rivals), func(p Policy) bool { return !p.ForNamespace && !slices.Contains(targets, p.Target) })
}

// hasCORSPolicy reports whether a policy replaces enable-cors for a location.
func (a *annotations) hasCORSPolicy(l location) bool {
	return slices.ContainsFunc(a.rivalsAt(l), func(p Policy) bool {
		t, _ := p.Message.(*pb.Transform)
		return t.GetCors() != nil
	})
}

// yieldToPolicies removes the settings of annotations that a policy has too. Otherwise they would win, because they belong to the
// route.
func (a *annotations) yieldToPolicies(r *rule, l location) {
	for _, p := range a.rivalsAt(l) {
		report := func(setting string) {
			a.in.note(IngressDiffers, "AnnotationOverridden", "The annotations for %s have no effect, because %s sets it", setting, p.Reference)
		}
		var own proto.Message
		switch m := p.Message.(type) {
		case *pb.Transform:
			r.transform = proto.CloneOf(r.transform)
			own = r.transform
			yieldHeaders(r.transform.GetRequest().GetHeaders(), m.GetRequest().GetHeaders(), report)
			yieldHeaders(r.transform.GetResponse().GetHeaders(), m.GetResponse().GetHeaders(), report)
			if r.transform.GetForwardBody() == pb.BodyForwarding_BODY_FORWARDING_SPOOL && !canSpool(m) {
				r.transform.ForwardBody = 0
				a.in.note(IngressDiffers, "AnnotationOverridden", "Requests are not buffered, because %s allows larger bodies", p.Reference)
			}
		case *pb.Resilience:
			r.resilience = proto.CloneOf(r.resilience)
			own = r.resilience
			if m.GetTimeouts() != nil && r.action.GetTimeouts() != nil {
				r.action.Timeouts = nil
				report("timeouts")
			}
		}
		fields := own.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			f := fields.Get(i)
			merged := f.Name() == "request" || f.Name() == "response"
			if !merged && own.ProtoReflect().Has(f) && p.Message.ProtoReflect().Has(f) {
				own.ProtoReflect().Clear(f)
				report(string(f.Name()))
			}
		}
	}
}

// yieldHeaders stops a change from writing the headers that a policy sets or removes. Both may be nil.
func yieldHeaders(own, policy *pb.HeaderChange, report func(setting string)) {
	decided := slices.AppendSeq(slices.Clone(policy.GetRemove()), maps.Keys(policy.GetSet()))
	decided = slices.AppendSeq(decided, maps.Keys(policy.GetSetTemplate()))
	for _, name := range slices.Sorted(slices.Values(decided)) {
		name = strings.ToLower(name)
		for _, values := range []map[string]string{own.GetSet(), own.GetSetTemplate(), own.GetAdd(), own.GetAddTemplate()} {
			if _, written := values[name]; written {
				delete(values, name)
				own.SkipErrors = slices.DeleteFunc(own.SkipErrors, func(other string) bool { return other == name })
				report("the header " + name)
			}
		}
	}
}
