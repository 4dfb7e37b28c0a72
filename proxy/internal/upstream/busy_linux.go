package upstream

import (
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// busyWatch suspends TCP_USER_TIMEOUT while an endpoint's kernel answers, but its application does not read. The
// option is meant for hosts that have vanished, and would end such a connection too.
type busyWatch struct {
	raw     syscall.RawConn
	timeout int // milliseconds
	// abort, if set, ends the connection once the peer has been silent for the timeout. The kernel counts anew from a write.
	abort func()

	mu        sync.Mutex
	timer     *time.Timer // nil once stopped
	suspended bool
}

// watchBusy returns nil for a connection without the option.
func watchBusy(raw syscall.RawConn, timeout int, abort func()) *busyWatch {
	if timeout == 0 {
		return nil
	}
	w := &busyWatch{raw: raw, timeout: timeout, abort: abort}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(w.interval(), w.tick)
	return w
}

// interval leaves two chances to notice a full window before the timeout.
func (w *busyWatch) interval() time.Duration {
	timeout := time.Duration(w.timeout) * time.Millisecond
	if w.suspended {
		return timeout / 20
	}
	return timeout * 2 / 5
}

func (w *busyWatch) tick() {
	w.mu.Lock()
	defer w.mu.Unlock()
	info := &unix.TCPInfo{}
	inspect := func(fd uintptr) {
		if latest, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			info = latest
			w.adjust(fd, info)
		}
	}
	if w.timer == nil || w.raw.Control(inspect) != nil {
		return
	}
	left := time.Duration(w.timeout-int(min(info.Last_ack_recv, info.Last_data_recv))) * time.Millisecond
	switch {
	case w.abort == nil || w.suspended:
		w.timer.Reset(w.interval())
	case left > 0:
		w.timer.Reset(min(w.interval(), left))
	case info.Unacked == 0 && info.Notsent_bytes == 0: // the kernel is about to end it, unless a write comes first
		w.timer.Reset(time.Second)
	default:
		go w.abort()
	}
}

func (w *busyWatch) adjust(fd uintptr, info *unix.TCPInfo) {
	if w.busy(info) == w.suspended {
		return
	}
	timeout := w.timeout // it counts from the time at which the window closed, so a silent peer gets no second period
	if w.suspended = !w.suspended; w.suspended {
		timeout = 0
		// Otherwise the probes of the window become two minutes apart. It requires Linux 6.15.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, tcpRTOMax, max(w.timeout/5, 1000))
	}
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, tcpUserTimeout, timeout)
}

// busy reports whether data waits for a peer that is alive.
func (w *busyWatch) busy(info *unix.TCPInfo) bool {
	heard := int(info.Last_ack_recv) < w.timeout
	if info.Unacked == 0 {
		return info.Notsent_bytes > 0 && (heard || info.Probes < 2) // one probe may be on its way
	}
	if info.Snd_wnd == 0 { // a peer without memory drops what is in flight, but answers each retransmission
		return heard || info.Last_ack_recv <= info.Last_data_sent || int(info.Last_data_sent) < w.timeout/10
	}
	return heard && w.suspended // a slow reader opens its window only briefly
}

func (w *busyWatch) stop() {
	if w != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.timer != nil {
			w.timer.Stop()
			w.timer = nil
		}
	}
}
