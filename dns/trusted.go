package dns

import (
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"
)

// networks is a set of trusted source networks.
type networks []netip.Prefix

func loopback() networks {
	return networks{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
}

func (n networks) contain(source netip.Addr) bool {
	source = source.Unmap().WithZone("")
	for _, network := range n {
		if network.Contains(source) {
			return true
		}
	}
	return false
}

// limitLogEvery is the shortest interval between two log lines about one limit, so that a flood of
// queries cannot flood the log.
const limitLogEvery = time.Minute

// limitLog reports that a limit was reached. It is safe for concurrent use.
type limitLog struct {
	log     *slog.Logger
	message string
	next    atomic.Int64 // when the next line may be written
	count   atomic.Int64 // events since the last line
}

// note counts one event. now is the time since the server was created.
func (l *limitLog) note(source netip.Addr, now time.Duration) {
	l.count.Add(1)
	if next := l.next.Load(); int64(now) >= next && l.next.CompareAndSwap(next, int64(now+limitLogEvery)) {
		l.log.Warn(l.message, "source", source.Unmap().String(), "count", l.count.Swap(0),
			"hint", "if this source is your resolver or load balancer, add its network to dns.trusted")
	}
}
