package dns

import (
	"bytes"
	"encoding/hex"
	"net/netip"
	"strings"

	"supercluster/internal/base/fault"
)

// maxDomain limits a domain in wire format, in bytes. An SRV record with the longest question and the longest target then
// still fits into 512 bytes.
const maxDomain = 128

// zone is a domain that is served, in wire format and lower case.
type zone struct {
	wire  string
	depth int
	names zoneNames
}

// zoneNames says which names exist below a domain.
type zoneNames uint8

const (
	nativeNames zoneNames = iota
	consulNames
	bothNames
)

func newZone(field, name string) (zone, error) {
	var z zone
	for label := range strings.SplitSeq(strings.TrimSuffix(strings.ToLower(name), "."), ".") {
		if label == "" || len(label) > 63 || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return zone{}, fault.Field(field, "%q is not a valid domain name", name)
		}
		z.wire += string(rune(len(label))) + label
		z.depth++
	}
	z.wire += "\x00"
	if len(z.wire) > maxDomain {
		return zone{}, fault.Field(field, "%q is too long, the limit is %d bytes", name, maxDomain-2)
	}
	return z, nil
}

// holds reports whether a name is the domain or below it.
func (z zone) holds(q *query) bool {
	if q.depth < z.depth {
		return false
	}
	at := q.size - len(z.wire)
	return at >= 0 && int(q.labels[q.depth-z.depth]) == at && string(q.name[at:q.size]) == z.wire
}

// offset returns the offset of the domain in the queried name.
func (z zone) offset(q *query) int { return q.size - len(z.wire) }

// subjectKind is the kind of thing that a name identifies.
type subjectKind uint8

const (
	subjectNone    subjectKind = iota // nothing: the name does not exist
	subjectEmpty                      // only names below it (an empty non-terminal)
	subjectApex                       // the domain itself
	subjectServer                     // ns.<domain>
	subjectAddr                       // <hex>.addr.<domain>
	subjectService                    // the endpoints of a service
	subjectVirtual                    // the virtual address of a service
)

// subject is what a name identifies according to its labels. Whether that service exists is checked later.
type subject struct {
	kind      subjectKind
	addr      netip.Addr
	tenant    string // empty: the tenant of the client
	namespace string // empty: the default namespace
	service   string
	tag       string
	port      string
	// region is the region in the name, or wordGlobal for all regions. If it is empty, the plan decides.
	region string
	// group is true for `_tcp.<service>`, which has only names below it. It exists if the service does.
	group bool
	// protocol is true for `_<service>._udp`, where udp is a tag only if an instance has that tag.
	protocol bool
}

// wordGlobal is the region label that stands for all regions.
const wordGlobal = "global"

// parseName parses the first depth labels of a name, those before the domain. The name `ns` itself is the server, although
// the names of namespaces are below it.
func parseName(q *query, depth int) subject {
	if depth == 0 {
		return subject{kind: subjectApex}
	}
	switch last := q.label(depth - 1); {
	case string(last) == "addr":
		return parseAddr(q, depth)
	case depth == 1 && string(last) == "ns":
		return subject{kind: subjectServer}
	case string(last) == "ns", string(last) == "service", bytes.HasPrefix(last, []byte("_")):
		return parseNamespace(q, depth)
	default:
		s := parseNamespace(q, depth-1)
		s.region = string(last)
		return s
	}
}

// parseNamespace parses the labels before the region, or before the domain if there is no region.
func parseNamespace(q *query, depth int) subject {
	last := ""
	if depth > 0 {
		last = string(q.label(depth - 1))
	}
	switch {
	case last == "service":
		return parseService(q, depth-1, "", false)
	case last != "ns":
		return parseService(q, depth, "", true)
	case depth == 1:
		return subject{kind: subjectEmpty}
	}
	namespace := string(q.label(depth - 2))
	switch {
	case depth == 2:
		return subject{kind: subjectEmpty, namespace: namespace}
	case string(q.label(depth-3)) == "service":
		return parseService(q, depth-3, namespace, false)
	default:
		return parseService(q, depth-2, namespace, true)
	}
}

// parseService parses the labels before `service`. In the short form, which omits that word, it parses those before the
// namespace or the domain. Only names of RFC 2782 have a short form.
func parseService(q *query, depth int, namespace string, short bool) subject {
	s := subject{kind: subjectService, namespace: namespace}
	label := func(i int) string { return string(q.label(i)) }
	rfc := depth >= 2 && strings.HasPrefix(label(0), "_") && strings.HasPrefix(label(1), "_")
	switch {
	case depth == 0, depth == 1 && strings.HasPrefix(label(0), "_"):
		// `_tcp` and `_<tag>` have only names below them. They always exist: checking whether any service has the tag would
		// need a search through all services.
		return subject{kind: subjectEmpty, namespace: namespace}
	case depth == 1 && !short:
		s.service = label(0)
	case depth == 2 && rfc:
		s.service = label(0)[1:]
		if tag := label(1)[1:]; tag != "tcp" {
			s.tag, s.protocol = tag, tag == "udp"
		}
	case short:
		return subject{}
	case depth == 2 && label(0) == "_tcp":
		s.service, s.group = label(1), true
	case depth == 3 && rfc && (label(1) == "_tcp" || label(1) == "_udp"):
		s.service, s.port, s.tag = label(2), label(0)[1:], label(0)+"."+label(1)
	default:
		labels := make([]string, depth-1)
		for i := range labels {
			labels[i] = label(i)
		}
		s.service, s.tag = label(depth-1), strings.Join(labels, ".")
	}
	if s.service == "" {
		return subject{}
	}
	return s
}

func parseAddr(q *query, depth int) subject {
	if depth == 1 {
		return subject{kind: subjectEmpty}
	}
	raw, err := hex.DecodeString(string(q.label(0)))
	if depth != 2 || err != nil {
		return subject{}
	}
	addr, ok := netip.AddrFromSlice(raw)
	if !ok {
		return subject{}
	}
	return subject{kind: subjectAddr, addr: addr}
}

// addrLabels returns the first two labels of the name of an address, `<hex>.addr`, in wire format.
func addrLabels(addr netip.Addr) []byte {
	digits := hex.EncodeToString(addr.AsSlice())
	return append(append([]byte{byte(len(digits))}, digits...), "\x04addr"...)
}
