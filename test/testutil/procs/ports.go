package procs

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// Ports are taken from below those that the system gives to connections, which would take one before its server opens it.
const firstPort, lastPort = 12_000, 32_000

// FreePorts finds n ports of loopback that are free for TCP and UDP, and claims them.
func FreePorts(n int) ([]int, error) {
	var ports []int
	for tries := 0; len(ports) < n; tries++ {
		port := firstPort + rand.IntN(lastPort-firstPort)
		err := claims.claim(port)
		if err != nil && tries > 100*n {
			return nil, err
		}
		if err == nil {
			ports = append(ports, port)
		}
	}
	return ports, nil
}

// FreeDevOffset claims the ports of `supercluster dev --regions N --demo`, and returns their --port-offset.
func FreeDevOffset(regions int) (offset int, err error) {
	const lowest, highest = 8300, 8700
	for _, n := range rand.Perm(lastPort - firstPort - (highest - lowest)) {
		offset = firstPort - lowest + n
		ports := []int{8505 + offset, 8508 + offset}
		for region := range regions {
			for _, port := range []int{8300, 8302, 8303, 8500, 8502, 8600} {
				ports = append(ports, port+offset+10*region)
			}
		}
		if err = claims.claim(ports...); err == nil {
			break
		}
	}
	return offset, err
}

// FreeDevPort claims a port for a flag of `supercluster dev --regions N`, and those to which the other regions shift it.
func FreeDevPort(regions int) (port int, err error) {
	for _, n := range rand.Perm(lastPort - firstPort - 10*regions) {
		var ports []int
		for region := range regions {
			ports = append(ports, firstPort+n+10*region)
		}
		if err = claims.claim(ports...); err == nil {
			return ports[0], nil
		}
	}
	return 0, err
}

// claims are the ports that this process handed out.
var claims claimed

// claimed keeps every port for as long as the process runs: tests run beside each other, in several processes too, and a
// server opens its port well after it was drawn, and again after it was killed. What says so to other processes is a socket
// with the port in its abstract name, which ends with the process however that ends.
type claimed struct {
	mu    sync.Mutex
	names []net.Listener // never closed
}

// claim claims all of some ports, or none.
func (c *claimed) claim(ports ...int) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	held := len(c.names)
	for _, port := range ports {
		// A name that is taken, here or elsewhere, is refused by the system.
		var name net.Listener
		if name, err = net.Listen("unix", fmt.Sprintf("@supercluster-procs-%d", port)); err == nil {
			c.names, err = append(c.names, name), free(port)
		}
		if err != nil {
			for _, name := range c.names[held:] {
				_ = name.Close()
			}
			c.names = c.names[:held]
			return fmt.Errorf("port %d is not free: %w", port, err)
		}
	}
	return nil
}

// free returns an error if a port is in use. A process that is started meanwhile would hold copies of the
// sockets until it calls exec, and the port would still be taken after free returns, so free delays forks.
func free(port int) error {
	// The first use of a process makes package os fork without that lock, to test for pidfd support.
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Release()
	}
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	defer l.Close()
	u, err := net.ListenPacket("udp", addr)
	if err != nil {
		return err
	}
	return u.Close()
}

// FreePort returns one port of FreePorts, or fails the test.
func FreePort(t testing.TB) int {
	t.Helper()
	ports, err := FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	return ports[0]
}
