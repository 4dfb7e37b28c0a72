package upstream

import (
	"net"
	"runtime"
	"time"
)

// In the mesh, a host that has sent nothing for peerTimeout has vanished. Probes find that out on a silent connection, which
// outlasts an outage of 17 s. A peer that only stops reading keeps its connection; see busyWatch.
const peerTimeout = 24 * time.Second

var peerKeepalive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 10}

// WatchPeer makes the kernel end a connection, or calls abort, when the host at its other end has vanished. The caller must
// call the result after the connection has ended.
func WatchPeer(c *net.TCPConn, abort func()) (stop func()) {
	_ = c.SetKeepAliveConfig(peerKeepalive)
	options := connOptions{userTimeout: int(peerTimeout.Milliseconds())}
	raw, err := c.SyscallConn()
	if runtime.GOOS != "linux" || err != nil || options.control("", "", raw) != nil {
		return func() {}
	}
	return watchBusy(raw, options.userTimeout, abort).stop
}
