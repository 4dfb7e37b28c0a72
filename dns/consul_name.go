package dns

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// consulName is what a name below Consul's domain identifies according to its labels.
type consulName struct {
	// kind is subjectService for every name that needs a lookup in the catalog.
	kind                      subjectKind
	lookup                    LookupKind
	name, tag                 string
	tenant, namespace, region string
	addr                      netip.Addr
}

// parseConsulName parses the first depth labels of a name, those before the domain.
func parseConsulName(q *query, depth int) consulName {
	labels := make([]string, depth)
	for i := range labels {
		labels[i] = string(q.label(i))
	}
	word, subject, place := splitAtKeyword(labels)
	var n consulName
	switch {
	case word == "" && depth == 1 && labels[0] == "ns":
		return consulName{kind: subjectServer}
	case !n.setPlace(place):
		return consulName{}
	case len(subject) == 0, word != "node" && len(subject) == 1 && subject[0] == "_tcp":
		n.kind = subjectEmpty
		return n
	}
	n.kind, n.name = subjectService, subject[len(subject)-1]
	rfc2782 := len(subject) >= 2 && subject[0][0] == '_' && n.name[0] == '_'
	switch word {
	case "service":
		n.lookup, n.tag = LookupService, strings.Join(subject[:len(subject)-1], ".")
		if rfc2782 && len(subject) == 2 {
			if n.name, n.tag = subject[0][1:], subject[1][1:]; n.tag == "tcp" {
				n.tag = ""
			}
		}
	case "connect":
		n.lookup = LookupConnect
	case "node":
		n.lookup, n.name = LookupNode, strings.Join(subject, ".")
	case "query":
		if n.lookup, n.name = LookupQuery, strings.Join(subject, "."); rfc2782 {
			n.name = strings.Join(subject[:len(subject)-1], ".")[1:]
		}
	default:
		a := parseAddr(q, len(subject)+1)
		n.kind, n.addr = a.kind, a.addr
	}
	return n
}

// splitAtKeyword finds the last label that says what a name is about, and returns the labels before and after it. Names of
// RFC 2782 can omit `service`. Without a keyword, all labels are the place.
func splitAtKeyword(labels []string) (word string, subject, place []string) {
	for i, label := range slices.Backward(labels) {
		switch {
		case i+1 < len(labels) && labels[i+1] == "ns": // the name of a namespace
		case label == "service", label == "connect", label == "node", label == "query", label == "addr":
			return label, labels[:i], labels[i+1:]
		case label[0] == '_':
			return "service", labels[:i+1], labels[i+1:]
		}
	}
	if len(labels) > 1 && labels[0] == "ns" { // the parent of `NAMESPACE.ns`
		labels = labels[1:]
	}
	return "", nil, labels
}

// setPlace parses `DC`, `NAMESPACE.DC`, or any of the pairs `NAMESPACE.ns`, `TENANT.ap` and `DC.dc`.
func (n *consulName) setPlace(labels []string) bool {
	if len(labels) == 1 && labels[0] == "dc" {
		return true // the parent of `DC.dc`
	}
	for first := true; len(labels) >= 2; labels, first = labels[2:], false {
		switch labels[1] {
		case "ns":
			n.namespace = labels[0]
		case "ap":
			n.tenant = labels[0]
		case "dc":
			n.region = labels[0]
		default:
			n.namespace, n.region = labels[0], labels[1]
			return first && len(labels) == 2
		}
	}
	if len(labels) == 1 {
		if n.region != "" {
			return false
		}
		n.region = labels[0]
	}
	return true
}

// parseReverse parses the complete name of an address below in-addr.arpa or ip6.arpa.
func parseReverse(q *query) (netip.Addr, bool) {
	const v4Labels, v6Labels = 4 + 2, 32 + 2
	if q.depth != v4Labels && q.depth != v6Labels || string(q.label(q.depth-1)) != "arpa" {
		return netip.Addr{}, false
	}
	switch tree := string(q.label(q.depth - 2)); {
	case tree == "in-addr" && q.depth == v4Labels:
		addr, err := netip.ParseAddr(string(q.label(3)) + "." + string(q.label(2)) + "." + string(q.label(1)) + "." + string(q.label(0)))
		return addr, err == nil && addr.Is4()
	case tree == "ip6" && q.depth == v6Labels:
		var raw [16]byte
		for i := range 32 {
			nibble, err := strconv.ParseUint(string(q.label(i)), 16, 4)
			if err != nil || len(q.label(i)) != 1 {
				return netip.Addr{}, false
			}
			raw[15-i/2] |= byte(nibble) << (4 * (i % 2))
		}
		return netip.AddrFrom16(raw), true
	}
	return netip.Addr{}, false
}
