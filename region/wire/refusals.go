package wire

import (
	"crypto/tls"
	"net"
	"sync"
	"time"

	"supercluster/internal/base/fault"
)

// verifyNode refuses a connection whose certificate is not that of the member that its first frame names. Clients of the region and
// proxies have certificates of the same CA, so a node's must be valid for its host in members, as when it is dialed. Without TLS the
// port is on loopback only, and the name is not verified.
func verifyNode(conn net.Conn, node, address string) *fault.Error {
	if p, ok := conn.(*peeked); ok {
		conn = p.Conn
	}
	t, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	chains := t.ConnectionState().VerifiedChains
	if len(chains) == 0 || len(chains[0]) == 0 {
		return fault.New(fault.Unauthenticated, "the client that claims to be node %q did not present a certificate issued by the configured CA", node)
	}
	host, _, _ := net.SplitHostPort(address) // no certificate is valid for an empty host
	if err := chains[0][0].VerifyHostname(host); err != nil {
		return fault.New(fault.Denied, "the client that claims to be node %q did not present that node's certificate: %v", node, err).
			WithHint("issue node %s a certificate for %s, its host in members", node, host)
	}
	return nil
}

// A refusal is logged once for each source, node and kind of error: a refused node dials again each second.
const (
	logAgain    = time.Hour
	maxRefusals = 256 // remembered; over that all are forgotten
)

type refusal struct {
	host, node string
	kind       fault.Kind
}

// refusals remembers which refusals were logged.
type refusals struct {
	mu     sync.Mutex
	logged map[refusal]time.Time
}

// shouldLog reports whether a refusal was not logged within logAgain, and remembers it.
func (r *refusals) shouldLog(remote net.Addr, node string, err error, now time.Time) bool {
	host, _, _ := net.SplitHostPort(remote.String())
	one := refusal{host: host, node: node, kind: fault.KindOf(err)}
	r.mu.Lock()
	defer r.mu.Unlock()
	if at, ok := r.logged[one]; ok && now.Sub(at) < logAgain {
		return false
	}
	if r.logged == nil || len(r.logged) >= maxRefusals {
		r.logged = map[refusal]time.Time{}
	}
	r.logged[one] = now
	return true
}
