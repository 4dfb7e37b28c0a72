package dns

import (
	"strings"

	"supercluster/registry"
)

// tagMatch is how the tag in a name relates to the tags of a service's instances.
type tagMatch uint8

const (
	tagMissing tagMatch = iota
	tagParent           // the end of a tag with dots: `4.0` of `v2.4.0`
	tagFound
)

// matchTag compares a tag with those of a service, ignoring case as DNS does. The end of a longer
// tag must exist as a name, because a resolver that minimizes queries (RFC 9156) asks for it first.
func matchTag(sv *registry.ServiceView, tag string) tagMatch {
	match := tagMissing
	for _, t := range sv.Tags() {
		if strings.EqualFold(t, tag) {
			return tagFound
		}
		if dot := len(t) - len(tag) - 1; dot >= 0 && t[dot] == '.' && strings.EqualFold(t[dot+1:], tag) {
			match = tagParent
		}
	}
	return match
}

// withTag resolves the tag of a name against a service. It returns false if the name does not exist.
func (s subject) withTag(sv *registry.ServiceView) (subject, bool) {
	if s.tag == "" {
		return s, true
	}
	_, hasPort := sv.Protocol(s.port)
	switch match := matchTag(sv, s.tag); {
	case s.port != "" && hasPort: // `_sip._udp.<service>` names a port, or else a tag
		s.tag = ""
	case match == tagFound:
		s.port = ""
	case s.protocol:
		s.tag = ""
	case match == tagParent, s.tag == "_udp":
		s.tag, s.group = "", true
	default:
		return s, false
	}
	return s, true
}
