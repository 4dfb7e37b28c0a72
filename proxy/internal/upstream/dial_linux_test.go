package upstream

import (
	"cmp"
	"errors"
	"fmt"
	"syscall"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

func TestDial_SocketOptions(t *testing.T) {
	for protocol, timeout := range map[pb.Protocol]int{pb.Protocol_PROTOCOL_HTTP: 20_000, pb.Protocol_PROTOCOL_TCP: 0} {
		f := start(t)
		options := func() (got [4]int) {
			conn := must(f.put(ir.Cluster{Protocol: protocol}, "", at(listen(t))).Pick(nil).Dial(t.Context(), nil))
			ok(t, conn.raw.Control(func(fd uintptr) {
				for n, option := range []int{syscall.TCP_KEEPIDLE, syscall.TCP_KEEPINTVL, syscall.TCP_KEEPCNT, tcpUserTimeout} {
					got[n] = must(syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, option))
				}
				millis, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpRTOMax)
				if err == nil { // it requires Linux 6.15
					equal(t, "longest pause between retransmissions", millis, 1500)
				}
			}))
			ok(t, conn.Close())
			return got
		}
		equal(t, "options", options(), [4]int{8, 3, 4, timeout})
		f.InMesh = true
		equal(t, "options in the mesh", options(), [4]int{5, 2, 10, cmp.Or(timeout, 24_000)})
	}
}

func TestDial_WithoutFileDescriptors(t *testing.T) {
	c := start(t).put(ir.Cluster{}, "", at(listen(t)))
	var limit syscall.Rlimit
	ok(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	ok(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	_, err := c.Pick(nil).Connect(t.Context(), nil)
	ok(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	equal(t, fmt.Sprint(err), errors.Is(err, syscall.EMFILE) && Exhausted(err), true)
	equal(t, "connections", c.connections.Load(), 0)
}
