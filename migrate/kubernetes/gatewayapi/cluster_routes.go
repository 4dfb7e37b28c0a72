package gatewayapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/migrate/conversion"
)

// outcome is what became of the entries of a route.
type outcome struct {
	// open counts those that are served as they ask.
	open  int
	notes []string
}

func (o *outcome) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(o.notes, text) {
		o.notes = append(o.notes, text)
	}
}

// maxNotes bounds the message of a condition.
const maxNotes = 8

func (o *outcome) String() string { return strings.Join(o.notes[:min(len(o.notes), maxNotes)], ". ") }

func (c *cluster) addRoute(o *object) *route {
	r := c.attach(o)
	if len(r.parents) == 0 {
		return r
	}
	var result outcome
	if isHTTPRoute(o.Reference) {
		c.convertRules(r)
	} else {
		c.convertForwarding(r, &result)
	}
	c.warnAbout(o, o.spec.get("hostnames"), "spec.hostnames", conversion.Manual)
	for _, f := range o.spec.entries() {
		if f.key != "parentRefs" && (f.key != "hostnames" || !f.isList) {
			result.notes = append(result.notes, f.notes(conversion.Manual, "spec."+f.key)...)
		}
	}
	for _, rule := range r.rules {
		rule.closed = rule.closed || len(result.notes) > 0 && len(rule.spec.notes(conversion.Manual, "")) > 0
	}
	c.warnAbout(o, o.spec.get("rules"), "spec.rules", conversion.Different)
	c.writeRoute(r, &result)

	status := c.status(o)
	for _, p := range r.parents {
		refusal := p.problem
		if reason, ok := c.Rejected[o.Reference]; ok && refusal == nil { // an earlier record may still serve its requests
			refusal = problemf("UnsupportedValue", "The route is not in effect, because the region rejects the route: %s", reason)
		}
		if refusal == nil && result.open == 0 && len(result.notes) > 0 {
			refusal = problemf("UnsupportedValue", "All requests are rejected. %s", &result)
		}
		conditions := []Condition{condition(accepted, refusal), condition(resolvedRefs, r.unresolved)}
		if refusal == nil && len(result.notes) > 0 {
			conditions = append(conditions, Condition{"PartiallyInvalid", true, "UnsupportedValue", "Dropped Rule(s), whose requests are rejected. " + result.String()})
		}
		status.Parents = append(status.Parents, ParentStatus{parentRef(o.spec.get("parentRefs").items()[p.index]), conditions})
	}
	return r
}

// parentRef returns a parent reference as decoded JSON.
func parentRef(f *field) map[string]any {
	ref := map[string]any{}
	for _, entry := range f.entries() {
		if ref[entry.key] = entry.value(); entry.key == "port" {
			ref[entry.key] = int64(entry.number(0))
		}
	}
	return ref
}

// writeRoute adds the documents of a route to each of its gateways.
func (c *cluster) writeRoute(r *route, result *outcome) {
	status := c.status(r.object)
	c.checkSections(r)
	for _, a := range r.attachments {
		s := c.servedAs[a.parent.gateway]
		if slices.Contains(status.Gateways, s.out) {
			continue
		}
		status.Gateways = append(status.Gateways, s.out)
		for _, rule := range r.rules {
			c.use(s, rule)
		}
		ports := c.byPort(slices.DeleteFunc(slices.Clone(r.attachments), func(other attachment) bool { return other.parent.gateway != s.gateway }))
		policies, routes := len(s.policies), len(s.routes)
		for _, e := range r.entries {
			c.writeEntry(s, e, ports, result)
		}
		if m := c.recording; m != nil {
			m.documents = append(m.documents, placed{s.Reference, slices.Clone(s.policies[policies:]), slices.Clone(s.routes[routes:])})
		}
	}
}

func (c *cluster) writeEntry(s *served, e *entry, ports []*portHosts, result *outcome) {
	r := e.rule.route
	for i, route := range e.routes(ports) {
		// The name follows the conditions, so that a rule keeps its documents when others are added or moved.
		conditions, _ := proto.MarshalOptions{Deterministic: true}.Marshal(route.GetMatch()) // the message was valid
		name := label(r.Name, s.out.Name, r.String(), e.variant, route.GetPrefix(), string(conditions), fmt.Sprint(i, e.match.priority(), e.match.length))
		if s.names[name] {
			continue // an earlier entry receives all its requests
		}
		s.names[name], route.Name, route.Priority, route.Order = true, name, e.match.priority(), e.order
		policies, why := c.policiesFor(s, e.rule, route)
		if reason, ok := c.Rejected[r.Reference]; ok {
			why = "the region rejects the route: " + reason
		} else if err := c.valid(route); err != nil && hasAction(route) {
			why = err.Error()
		} else if !hasAction(route) && why == "" {
			if why = cmp.Or(e.rule.cause, c.causes[s.Reference]); why == "" && len(result.notes) == 0 {
				why = "a rule cannot be served"
			}
		}
		if why != "" {
			result.note("%s", why)
		}
		if why != "" || !hasAction(route) {
			if route, policies = answering(route, e.rule.closedStatus()), nil; c.valid(route) != nil {
				continue // no request has such a host
			}
		} else {
			result.open++
		}
		d := c.document(s, r.Reference, name, route)
		d.anyPath = e.match.anyPath
		s.policies, s.routes = append(s.policies, policies...), append(s.routes, d)
	}
}

// closedStatus is the status for the requests of a rule that cannot be served as it asks.
func (r *rule) closedStatus() uint32 {
	if r.route.Kind == "Ingress" {
		return 403
	}
	return r.failure()
}
