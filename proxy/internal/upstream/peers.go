package upstream

import (
	"net"
	"runtime"
	"time"
)

// In the mesh, a host that has not acknowledged anything for peerTimeout has vanished. Probes find that out on a silent
// connection. A peer that only stops reading keeps its connection; see busyWatch. A write to a silent peer
// starts the period again, so it can take twice as long.
const peerTimeout = 14 * time.Second

var peerKeepalive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 3 * time.Second, Count: 3}

// WatchPeer makes the kernel end an accepted connection when the host at its other end has vanished. The caller must
// call the result after the connection has ended.
func WatchPeer(c *net.TCPConn) (stop func()) {
	_ = c.SetKeepAliveConfig(peerKeepalive)
	options := connOptions{userTimeout: int(peerTimeout.Milliseconds())}
	raw, err := c.SyscallConn()
	if runtime.GOOS != "linux" || err != nil || options.control("", "", raw) != nil {
		return func() {}
	}
	return watchBusy(raw, options.userTimeout).stop
}
