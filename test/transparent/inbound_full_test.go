//go:build full

package transparent

import (
	"net"
	"testing"
)

func TestInbound_WithoutInstanceOrIPv6(t *testing.T) {
	onEachEngine(t, testInboundWithoutInstanceOrIPv6)
}

func testInboundWithoutInstanceOrIPv6(r *rig) {
	dc := r.newRegion("dc1")
	db, peer := dc.newHost(), r.bareHost()
	db.sh("ip -6 address flush scope global; ip -6 address flush dev lo")
	db.serveTCP(db.at4(25), "job")
	proxy := db.sidecar("db-1", "db", "--", "--drain-time-s", "1", "--file-flush-interval-msec", "100")
	closedBy := func(change func(), logged string) {
		r.Helper()
		var conn net.Conn
		r.await("^job$", func() string { conn = peer.openConnection(db.at4(25)); return readWord(conn) })
		change()
		r.await(closedAtOnce, func() string { return readWord(conn) })
		r.await(closedAtOnce, peer.greeting(db.at4(25)))
		r.await(logged, proxy.Output)
	}
	const byDefault = `{kind: mesh, name: db, target: {kind: service, name: db}, default_action: %s}`
	closedBy(func() { dc.apply(byDefault, "deny") }, `denied:\(default\)`)
	dc.apply(byDefault, "allow")
	closedBy(func() { dc.apply(inboundStrict) }, `\(mtls\)`)
}
