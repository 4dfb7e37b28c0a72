//go:build full

package upstream

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
)

const shortUserTimeout = time.Second

// upload connects to a backend that does not read, and returns its side and the result of a large write.
func upload(t *testing.T, prepare func(*net.TCPConn)) (*net.TCPConn, <-chan error) {
	l := listen(t)
	c := start(t).put(ir.Cluster{}, "", at(l))
	target := *c.Pick(nil).pool.Load().target
	target.options.userTimeout = int(shortUserTimeout.Milliseconds())
	conn := must(c.dial(t.Context(), &target, nil))
	backend := must(l.Accept()).(*net.TCPConn)
	t.Cleanup(func() { _, _ = conn.Close(), backend.Close() })
	prepare(backend)
	ok(t, conn.SetDeadline(time.Now().Add(3*patience)))
	result := make(chan error, 1)
	go func() {
		_, err := conn.Write(make([]byte, 16<<20))
		result <- errors.Join(err, conn.CloseWrite())
	}()
	return backend, result
}

// vanish makes the kernel drop all packets for a connection without acknowledging them.
func vanish(c *net.TCPConn) {
	drop := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	must(0, must(c.SyscallConn()).Control(func(fd uintptr) {
		must(0, unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &drop))
	}))
}

func staysOpen(t *testing.T, result <-chan error) {
	t.Helper()
	if wait.Until(3*shortUserTimeout, 50*time.Millisecond, func() bool { return len(result) > 0 }) {
		t.Fatalf("the upload has ended: %v", <-result)
	}
}

func TestDial_BusyBackendKeepsItsUpload(t *testing.T) {
	for name, prepare := range map[string]func(*net.TCPConn){
		"full window":   func(*net.TCPConn) {},
		"shrunk window": func(c *net.TCPConn) { must(0, c.SetReadBuffer(2048)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			backend, result := upload(t, prepare)
			staysOpen(t, result)
			ok(t, backend.SetReadBuffer(1<<20))
			ok(t, backend.SetDeadline(time.Now().Add(3*patience)))
			must(io.CopyN(io.Discard, backend, 256<<10))
			staysOpen(t, result)
		})
	}
}

func TestDial_VanishedBackendIsNoticed(t *testing.T) {
	timesOut := func(t *testing.T, result <-chan error) {
		if err := <-result; !errors.Is(err, syscall.ETIMEDOUT) {
			t.Errorf("the upload ended with %v", err)
		}
	}
	t.Run("at once", func(t *testing.T) {
		t.Parallel()
		_, result := upload(t, vanish)
		timesOut(t, result)
	})
	t.Run("while busy", func(t *testing.T) {
		t.Parallel()
		backend, result := upload(t, func(*net.TCPConn) {})
		staysOpen(t, result)
		vanish(backend)
		timesOut(t, result)
	})
}

// The kernel's timeout is far longer here, so only the watch can end the connection.
func TestWatchBusy_CountsFromTheLastPacket(t *testing.T) {
	l := listen(t)
	conn := must(net.Dial("tcp", l.Addr().String())).(*net.TCPConn)
	backend := must(l.Accept()).(*net.TCPConn)
	t.Cleanup(func() { _, _ = conn.Close(), backend.Close() })
	aborted := make(chan error, 1)
	defer watchBusy(must(conn.SyscallConn()), int(shortUserTimeout.Milliseconds()), func() { aborted <- nil }).stop()
	staysOpen(t, aborted)
	vanish(backend)
	must(conn.Write([]byte("late")))
	wait.For(t, patience, "the end of the connection", func() bool { return len(aborted) > 0 })
}
