package listener

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"
)

// Each socket has a Unix socket on which it is offered. The owner sends msgSockets with the descriptors
// of both. The new process responds with msgReady once it serves, or closes the connection to give up.
// The owner closes the connection when it has closed its copy. A mesh gateway first sends msgConnection
// with the two sockets of each of its connections. Different releases speak this protocol with each other.
const (
	msgSockets    = 'S'
	msgReady      = 'R'
	msgConnection = 'C'

	takeoverTimeout = 5 * time.Second
)

func (k *socket) offerPath() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %s %s", os.Geteuid(), k.owner.id, k.at.network, k.at))
	return fmt.Sprintf("%ssupercluster-%x", offerPrefix(), sum[:16])
}

// control calls f with the descriptor of c. Unlike File, it never makes the socket blocking.
func control(c syscall.Conn, f func(fd int) error) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var result error
	err = raw.Control(func(fd uintptr) { result = f(int(fd)) })
	return errors.Join(err, result)
}

func checkPeer(c *net.UnixConn, want int) error {
	return control(c, func(fd int) error {
		uid, err := peerUser(fd)
		if err == nil && uid != want {
			return fmt.Errorf("the other process belongs to user %d", uid)
		}
		return err
	})
}

// Offer lets the next process take a port that was opened elsewhere. Closing the result closes the port.
func (s *Sockets) Offer(l *net.TCPListener) net.Listener {
	k := &socket{owner: s, at: boundTo(l), fd: l, alone: make(chan struct{})}
	k.open, k.cancel = context.WithCancel(context.Background())
	k.offer()
	return k
}

// Take returns the port that a running proxy has opened for an address and passed to Offer, or nil.
func (s *Sockets) Take(address string) net.Listener {
	a, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil
	}
	candidates := []net.IP{a.IP}
	if a.IP == nil || a.IP.IsUnspecified() { // one socket has both families, if the machine does
		candidates = []net.IP{net.IPv6unspecified, net.IPv4zero}
	}
	for _, a.IP = range candidates {
		k := &socket{owner: s, at: bindingOf(a), alone: make(chan struct{})}
		if k.takeOver() {
			s.taking.Store(true)
			k.open, k.cancel = context.WithCancel(context.Background())
			k.offer()
			return k
		}
	}
	return nil
}

// takeOver asks a running proxy for the socket.
func (k *socket) takeOver() bool {
	c, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: k.offerPath()})
	if err != nil {
		return false
	}
	if checkPeer(c, os.Geteuid()) != nil {
		_ = c.Close()
		return false
	}
	all := receive(c)
	if len(all) == 2 && boundTo(all[0]) == k.at {
		if offers, ok := all[1].(*net.UnixListener); ok {
			k.fd, k.offers, k.previous = all[0], offers, c
			return true
		}
	}
	for _, d := range append(all, c) {
		_ = d.Close()
	}
	return false
}

func receive(c *net.UnixConn) (all []descriptor) {
	_ = c.SetDeadline(time.Now().Add(takeoverTimeout))
	_ = receiveFiles(c, msgSockets, func(f *os.File) { // after an error, there are none
		if d := duplicate(f); d != nil {
			all = append(all, d)
		}
	})
	return all
}

// receiveFiles reads a message with up to two descriptors, and lends them to visit if it is of a certain kind.
func receiveFiles(c *net.UnixConn, want byte, visit func(*os.File)) error {
	kind, oob := make([]byte, 1), make([]byte, syscall.CmsgSpace(2*4))
	_, n, _, _, err := c.ReadMsgUnix(kind, oob)
	if err != nil {
		return err
	}
	messages, _ := syscall.ParseSocketControlMessage(oob[:n])
	for _, m := range messages {
		fds, _ := syscall.ParseUnixRights(&m)
		for _, fd := range fds {
			f := os.NewFile(uintptr(fd), "socket")
			if kind[0] == want {
				visit(f)
			}
			_ = f.Close()
		}
	}
	return nil
}

// duplicate returns a copy of the socket in f, or nil if it is not one.
func duplicate(f *os.File) descriptor {
	if l, err := net.FileListener(f); err == nil {
		return l.(descriptor)
	}
	if c, err := net.FilePacketConn(f); err == nil {
		return c.(descriptor)
	}
	return nil
}

// offer completes a takeover, and then offers the socket to the next process until it is closed.
func (k *socket) offer() {
	if k.previous != nil {
		k.owner.tasks.Go(k.dismissPrevious)
	} else {
		close(k.alone)
		var err error
		if k.offers, err = listenUnix(k.offerPath()); err != nil {
			k.owner.log.Warn("a new process will not be able to take over this address", "address", k.at.String(), "error", err)
			return
		}
	}
	k.owner.tasks.Go(func() {
		if k.await(k.open) {
			acceptAll(k.open, k.offers, k.owner.log, k.consider)
		}
	})
}

func (k *socket) dismissPrevious() {
	defer close(k.alone)
	defer k.previous.Close()
	if !k.await(k.open) {
		return
	}
	defer context.AfterFunc(k.open, func() { _ = k.previous.Close() })()
	_ = k.previous.SetDeadline(time.Now().Add(takeoverTimeout))
	_, _ = k.previous.Write([]byte{msgReady})
	if p := k.gateway.Load(); p != nil {
		p.receiveConnections(k.previous)
		return
	}
	_, err := k.previous.Read(make([]byte, 1))
	k.contested = errors.Is(err, os.ErrDeadlineExceeded)
}

// consider lends the socket to one process of the same user at a time.
func (k *socket) consider(c net.Conn) {
	next := c.(*net.UnixConn)
	if checkPeer(next, os.Geteuid()) != nil || !k.lent.CompareAndSwap(false, true) {
		_ = c.Close()
		return
	}
	k.owner.tasks.Go(func() { k.lend(next) })
}

func (k *socket) lend(c *net.UnixConn) {
	defer c.Close()
	keepOpen := context.AfterFunc(k.open, func() { _ = c.Close() })
	defer keepOpen()
	err := control(k.fd, func(fd int) error {
		return control(k.offers, func(offers int) error {
			_, _, err := c.WriteMsgUnix([]byte{msgSockets}, syscall.UnixRights(fd, offers), nil)
			return err
		})
	})
	reply := make([]byte, 1)
	if err == nil {
		_, err = c.Read(reply)
	}
	if err != nil || reply[0] != msgReady {
		k.lent.Store(false)
		return
	}
	_ = k.offers.Close()
	if p := k.gateway.Load(); p != nil && keepOpen() {
		defer p.passConnections(c)
	}
	k.owner.replace()
	<-k.open.Done()
}
