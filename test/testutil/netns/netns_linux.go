package netns

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

const threadNamespace = "/proc/thread-self/ns/net"

// Network is a bridge with hosts.
type Network struct {
	bridge *Host
	hosts  []*Host
}

// Host is a network namespace with the devices lo and eth0. Its default routes lead to the bridge.
type Host struct {
	// IP4 and IP6 are the addresses of eth0. Host n has 10.0.0.n and 2001:db8::n, starting at 1.
	IP4, IP6  string
	namespace *os.File
}

// New creates a network. The error matches os.ErrPermission if the process cannot create namespaces.
func New() (*Network, error) {
	bridge, err := newHost()
	if err != nil {
		return nil, err
	}
	n := &Network{bridge: bridge}
	if err := bridge.IP("link add br0 up type bridge mcast_snooping 0"); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// Add creates the next host.
func (n *Network) Add() (*Host, error) {
	h, err := newHost()
	if err != nil {
		return nil, err
	}
	n.hosts = append(n.hosts, h)
	number := len(n.hosts)
	h.IP4, h.IP6 = fmt.Sprint("10.0.0.", number), fmt.Sprint("2001:db8::", number)
	link := fmt.Sprintf("link add host%d up master br0 type veth peer name eth0 netns /proc/%d/fd/%d", number, os.Getpid(), h.namespace.Fd())
	if err := n.bridge.IP(link); err != nil {
		return nil, err
	}
	// Duplicate address detection would delay IPv6 by a second.
	if err := h.Sysctl("ipv6/conf/eth0/accept_dad", "0"); err != nil {
		return nil, err
	}
	return h, h.IP("link set lo up", "link set eth0 up", "address add "+h.IP4+"/24 dev eth0", "address add "+h.IP6+"/64 dev eth0 nodad",
		"route add 0.0.0.0/0 dev eth0", "route add ::/0 dev eth0")
}

// Close releases the namespaces.
func (n *Network) Close() {
	for _, h := range n.hosts {
		_ = h.namespace.Close()
	}
	_ = n.bridge.namespace.Close()
}

func newHost() (*Host, error) {
	h := &Host{}
	return h, onThread(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("cannot create a network namespace: %w", err)
		}
		h.namespace, err = os.Open(threadNamespace)
		return err
	})
}

// onThread lets fn change the namespace of its thread. It restores the namespace instead of discarding the thread,
// because a child with a parent-death signal dies with the thread that started it.
func onThread(fn func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open(threadNamespace)
	if err != nil {
		return err
	}
	defer home.Close()
	restore := func() error { return unix.Setns(int(home.Fd()), unix.CLONE_NEWNET) }
	if err := restore(); err != nil {
		return fmt.Errorf("cannot switch network namespaces: %w", err)
	}
	defer func() {
		if err := restore(); err != nil {
			panic(err)
		}
	}()
	return fn()
}

// Inside runs fn on the host. That applies to the sockets and processes that fn creates, but not to its goroutines.
func (h *Host) Inside(fn func() error) error {
	return onThread(func() error {
		if err := unix.Setns(int(h.namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return fn()
	})
}

// IP runs commands of the program ip on the host.
func (h *Host) IP(commands ...string) error {
	return h.Inside(func() error {
		cmd := exec.Command("ip", "-batch", "-")
		cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("ip %q: %w: %s", commands, err, out)
		}
		return nil
	})
}

// Sysctl changes a setting of the host. The path is relative to /proc/sys/net.
func (h *Host) Sysctl(path, value string) error {
	return h.Inside(func() error { return os.WriteFile("/proc/sys/net/"+path, []byte(value), 0o600) })
}

// Dial connects from the host to an IP address and port. It rejects names, which Go resolves on other threads.
func (h *Host) Dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	if ip, _, _ := net.SplitHostPort(address); net.ParseIP(ip) == nil {
		return nil, fmt.Errorf("%q is not an IP address and port", address)
	}
	err = h.Inside(func() (err error) {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Listen opens a TCP port on the host.
func (h *Host) Listen(address string) (l net.Listener, err error) {
	err = h.Inside(func() (err error) {
		l, err = net.Listen("tcp", address)
		return err
	})
	return l, err
}
