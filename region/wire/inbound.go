package wire

import (
	"net"
	"net/netip"
	"sync"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/sourcelimit"
)

// Limits of the connections that others opened. Those that this node dials are bounded by Dragonboat and the links.
const (
	// maxUnidentified bounds the connections that have not finished TLS and the first frame.
	maxUnidentified = 128
	// maxOfKind bounds the connections of one member of one kind. It needs one, and has a few for a moment when it restarts.
	maxOfKind = 8
)

// inboundConn is an accepted connection.
type inboundConn struct {
	conn   net.Conn
	source netip.Prefix
	member memberKind // zero until it is identified
	// evicted: it was closed for a newer connection.
	evicted bool
}

type memberKind struct {
	node string
	kind Kind
}

// inbound bounds the accepted connections. Over maxUnidentified, a new connection closes the oldest one of the source that has the most.
// So silent connections, however many, keep no member away: it is identified within one handshake, and does not count from then on.
type inbound struct {
	mu           sync.Mutex
	unidentified []*inboundConn // oldest first
	identified   map[memberKind][]*inboundConn
}

// add counts a connection that was just accepted.
func (in *inbound) add(conn net.Conn) *inboundConn {
	c := &inboundConn{conn: conn, source: sourcelimit.Remote(conn.RemoteAddr())}
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.unidentified) >= maxUnidentified {
		in.unidentified = evict(in.unidentified, in.oldestOfBusiest())
	}
	in.unidentified = append(in.unidentified, c)
	return c
}

// oldestOfBusiest is the place of the oldest connection of the source that has the most.
func (in *inbound) oldestOfBusiest() int {
	count := map[netip.Prefix]int{}
	for _, c := range in.unidentified {
		count[c.source]++
	}
	oldest := 0
	for i, c := range in.unidentified {
		if count[c.source] > count[in.unidentified[oldest].source] {
			oldest = i
		}
	}
	return oldest
}

// identify counts a connection as one of a member.
func (in *inbound) identify(c *inboundConn, node string, kind Kind) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if c.evicted {
		return
	}
	in.unidentified = without(in.unidentified, c)
	c.member = memberKind{node, kind}
	all := in.identified[c.member]
	if len(all) >= maxOfKind {
		all = evict(all, 0)
	}
	if in.identified == nil {
		in.identified = map[memberKind][]*inboundConn{}
	}
	in.identified[c.member] = append(all, c)
}

// remove ends the count of a connection.
func (in *inbound) remove(c *inboundConn) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if c.member == (memberKind{}) {
		in.unidentified = without(in.unidentified, c)
		return
	}
	in.identified[c.member] = without(in.identified[c.member], c)
}

// reason is why a connection ended: err, unless it was evicted.
func (in *inbound) reason(c *inboundConn, err error) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if c.evicted {
		return fault.New(fault.Busy, "the connection had not completed its handshake when more than %d newer connections arrived", maxUnidentified)
	}
	return err
}

// evict closes connection i and removes it from the list.
func evict(all []*inboundConn, i int) []*inboundConn {
	c := all[i]
	c.evicted = true
	_ = c.conn.Close()
	return without(all, c)
}

func without(all []*inboundConn, c *inboundConn) []*inboundConn {
	for i := range all {
		if all[i] == c {
			return append(all[:i], all[i+1:]...)
		}
	}
	return all
}
