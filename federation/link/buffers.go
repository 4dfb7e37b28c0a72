package link

import (
	"log/slog"
	"net"
	"sync"
)

// wantBuffer is the size in bytes that quic-go requests for the receive and for the send buffer of a socket.
const wantBuffer = 7 << 20

// disableWarning is the environment variable that turns off quic-go's own warning about small buffers. That warning goes to
// the standard logger instead of Config.Log.
const disableWarning = "QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING"

var warned sync.Once // once for each process: all its sockets are under the same system limits

// warnSmallBuffers logs a warning if a socket that quic-go has configured got smaller buffers than requested. A process
// logs it at most once.
func warnSmallBuffers(log *slog.Logger, socket net.PacketConn) {
	receive, send, known := buffers(socket)
	if !known || min(receive, send) >= wantBuffer {
		return
	}
	warned.Do(func() {
		log.Warn("the UDP buffers of the federation port are too small: fast links will lose datagrams", "receive", receive, "send", send, "wanted", wantBuffer,
			"set", "sysctl -w net.core.rmem_max=7340032 net.core.wmem_max=7340032")
	})
}
