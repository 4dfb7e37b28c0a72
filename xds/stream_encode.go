package xds

import (
	"time"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// The fields of the responses. A DeltaDiscoveryResponse and a DiscoveryResponse share the first five.
const (
	fieldVersion      = 1
	fieldTypeURL      = 4
	fieldNonce        = 5
	fieldSotWControl  = 6
	fieldDeltaRemoved = 6
	fieldDeltaControl = 7
)

// encode prepends the header to the shared resource bytes.
func (s *session) encode(sub *subscription, c content) *response {
	const versionAndNonce = 42 // with the tags and lengths of three fields
	size := versionAndNonce + len(sub.typ.URL()) + len(s.control)
	if s.addsRevision {
		size += 1 + versionBytes
	}
	for _, name := range c.removed {
		size += len(name) + 4
	}
	h, version := make([]byte, 0, size), s.appendVersion(make([]byte, 0, 2*versionBytes+1), sub)
	h = protowire.AppendBytes(protowire.AppendTag(h, fieldVersion, protowire.BytesType), version)
	h = appendField(h, fieldTypeURL, sub.typ.URL())
	h = appendField(h, fieldNonce, sub.nonceText())
	for _, name := range c.removed {
		h = appendField(h, fieldDeltaRemoved, name)
	}
	h = s.appendProvisional(append(h, s.control...))
	r := &response{data: make(mem.BufferSlice, 0, 1+len(c.entries)), bytes: len(h)}
	r.data = append(r.data, mem.SliceBuffer(h))
	if c.slot != nil {
		r.data, r.bytes = append(r.data, c.slot.delta), r.bytes+c.slot.delta.Len()
	}
	for _, e := range c.entries {
		res := s.formOf(sub.typ, e).expanded()
		b := res.delta
		if !s.delta {
			b = res.sotw
		}
		r.data = append(r.data, b)
		r.bytes += b.Len()
	}
	return r
}

// nextUnknownType returns the next answer for an unknown type, or nil.
func (s *session) nextUnknownType() *response {
	if len(s.unknownTypes) == 0 {
		return nil
	}
	q := s.unknownTypes[0]
	s.unknownTypes = s.unknownTypes[1:]
	var h []byte
	h = appendField(h, fieldTypeURL, q.url)
	h = appendField(h, fieldNonce, "0")
	for _, name := range q.names {
		if name != "*" {
			h = appendField(h, fieldDeltaRemoved, name)
		}
	}
	h = append(h, s.control...)
	return &response{data: mem.BufferSlice{mem.SliceBuffer(h)}, bytes: len(h)}
}

// controlField returns the encoded field control_plane, which all responses of a server contain.
func controlField(delta bool, identifier string) []byte {
	field := protowire.Number(fieldSotWControl)
	if delta {
		field = fieldDeltaControl
	}
	return appendField(nil, field, string(appendField(nil, 1, identifier)))
}

func appendField(b []byte, field protowire.Number, value string) []byte {
	b = protowire.AppendTag(b, field, protowire.BytesType)
	return protowire.AppendString(b, value)
}

// busy reports whether resources without an entry may be due: certificate slots and filters.
func (s *session) busy(t resources.Type) bool {
	return t == resources.Secret && s.slots.busy() || t == resources.Filter && s.filters.unsettled
}

// nextWithoutEntry returns the content of the next response with such resources, if one is due.
func (s *session) nextWithoutEntry(sub *subscription, now time.Time) (content, bool) {
	switch sub.typ {
	case resources.Secret:
		return s.slots.next(sub, now)
	case resources.Filter:
		return s.filters.next()
	default:
		return content{}, false
	}
}

// formOf returns the resource to send to this client for an entry.
func (s *session) formOf(t resources.Type, e *entry) *encoded {
	switch {
	case t == resources.VirtualHost:
		return s.working.narrow(e, s.acceptance.enforced.send(resourceKey{t, e.name}, s.hostForms.form(e, &s.acceptance)))
	case t == resources.Listener && s.client.role != ir.RoleGRPC:
		return s.listenerFor(e)
	case t == resources.Listener && s.subscriptions[t].stays(e):
		return e.res.own
	case t == resources.Route && sidecar.IsInbound(e.name):
		return s.inboundRoutesFor(e)
	case t == resources.Route && s.inside && s.wildcards[t].has(e):
		return s.acceptance.enforced.sendInside(s.hostForms.routesInside(&s.audience, &s.acceptance))
	case t == resources.Route && s.resumption.unconfirmed:
		return unconfirmedRoutes(e.name, e.served())
	case t == resources.Secret:
		return s.secretFor(e)
	default:
		return e.served().in(s.client.zone)
	}
}
