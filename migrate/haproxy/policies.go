package haproxy

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
)

// The settings of a route that are placed in policies, each on its own.
const (
	requestPart = iota
	spoolPart
	compressPart
	cachePart
	bodyPart
	pagesPart
	responsePart
	accessPart
	limitPart
	partCount
)

// part is a policy without a name or a target.
type part struct {
	message proto.Message
	from    []*line
}

func (r *route) set(kind int, m proto.Message, from []*line) {
	r.parts[kind] = part{m, slices.Concat(r.parts[kind].from, from)}
}

func target(kind pb.TargetKind, name string) *pb.Target { return &pb.Target{Kind: kind, Name: name} }

// check returns the reason why the gateway rejects the policies of a route.
func (r *route) check() error {
	for kind, p := range r.parts {
		if p.message == nil {
			continue
		}
		err := conversion.Check(conversion.Targeted(p.message, "check", target(pb.TargetKind_TARGET_KIND_ROUTE, "check")))
		if err != nil && kind != compressPart && kind != cachePart {
			return err
		} else if err != nil {
			p.from[len(p.from)-1].Manual("The gateway rejects the result: %s. Add the setting to a transform.", fault.TextOf(err))
			r.parts[kind] = part{}
		}
	}
	return nil
}

// addForwardParts adds the settings that only apply to requests that reach a service.
func (w *walk) addForwardParts(r *route, s *state) {
	if d, ok := parseTime(s.timeoutValue()); ok {
		r.action.Timeouts = &pb.Timeouts{Idle: idleTime(d)}
	}
	if change, from := headerChanges(s.request); change != nil {
		r.set(requestPart, &pb.Transform{Request: change}, from)
	}
	if compress, from := compressionOf(s.backend, w.frontend); compress != nil {
		r.set(compressPart, &pb.Transform{Compress: compress}, from)
	}
	r.spool(w.frontend, s.backend)
	r.action.Upgrades = w.upgradesOf(s)
	if s.cache != nil {
		r.set(cachePart, &pb.Transform{Cache: s.cache.cache}, s.cache.from)
	}
	if pages, from := w.errorPages(s); pages != nil {
		r.set(pagesPart, &pb.Transform{ErrorPages: pages}, from)
	}
	w.result.Default("The gateway's own errors, such as 403 and 503, have a short text instead of HAProxy's stock pages.")
}

func (s *state) timeoutValue() string {
	if s.timeout == nil {
		return ""
	}
	return s.timeout.word(3)
}

// shared reports whether routes have the same setting. Some settings have no effect on routes without a service,
// and a limit can include the routes that refuse their requests anyway.
func shared(routes []*route, kind int) (first part, same bool) {
	found := false
	for _, r := range routes {
		if r.service == nil && (kind <= cachePart || kind == limitPart && r.limits == nil && r.action.GetAnswer().GetStatus() >= 400) {
			continue
		}
		if !found {
			first, found = r.parts[kind], true
		} else if !proto.Equal(first.message, r.parts[kind].message) {
			return first, false
		} else {
			first.from = append(slices.Clip(first.from[:min(len(first.from), 32)]), r.parts[kind].from...)
		}
	}
	return first, true
}

// noteAllowance states which requests a rate limit counts together.
func (r *route) noteAllowance(kind int, note string) {
	if kind != limitPart {
		return
	}
	for _, l := range r.limits {
		if l.Differs("%s", note); namedHosts(r.match) != nil {
			l.Differs("Each host that a route names is counted separately.")
		}
	}
}

// addPolicies puts each setting on the gateway or on a service if all their routes share it, and otherwise on the routes.
func (c *converter) addPolicies() {
	type place struct {
		kind protoreflect.Name
		at   pb.TargetKind
		name string
	}
	documents := map[place]*conversion.Document{}
	put := func(p part, at pb.TargetKind, name string) {
		if p.message == nil {
			return
		}
		key := place{p.message.ProtoReflect().Descriptor().Name(), at, name}
		if d := documents[key]; d != nil {
			proto.Merge(d.Message, p.message)
			d.From = append(d.From, directivesOf(p.from...)...)
			return
		}
		documents[key] = c.result.Add(conversion.Targeted(p.message, c.result.Name(string(key.kind), name), target(at, name)), directivesOf(p.from...)...)
	}
	byService := map[*service][]*route{}
	for _, r := range c.routes {
		byService[r.service] = append(byService[r.service], r)
	}
	for kind := range partCount {
		if p, same := shared(c.routes, kind); same {
			put(p, pb.TargetKind_TARGET_KIND_GATEWAY, conversion.GatewayName)
			for _, r := range c.routes {
				r.noteAllowance(kind, "All routes share one allowance, also those that refuse requests.")
			}
			continue
		}
		placed := map[*service]bool{nil: false}
		for _, r := range c.routes {
			if _, tried := placed[r.service]; !tried {
				p, same := shared(byService[r.service], kind)
				if placed[r.service] = same; same {
					put(p, pb.TargetKind_TARGET_KIND_SERVICE, r.service.name)
				}
			}
			if placed[r.service] {
				r.noteAllowance(kind, "Each service has its own allowance, so a client that uses several can send more requests than in HAProxy.")
			} else {
				r.noteAllowance(kind, "Each route has its own allowance, so a client that uses several can send more requests than in HAProxy.")
			}
			for _, name := range r.names {
				if !placed[r.service] {
					put(r.parts[kind], pb.TargetKind_TARGET_KIND_ROUTE, name)
				}
			}
		}
	}
}
