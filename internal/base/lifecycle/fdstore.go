//go:build unix

package lifecycle

import (
	"errors"
	"net"
	"syscall"
	"time"
)

// Store hands a socket to systemd, which passes it to the next process of the unit. It reports whether
// the message was sent. The unit needs FileDescriptorStoreMax.
func (n *Notifier) Store(name string, socket syscall.Conn) bool {
	if n.socket == "" {
		return false
	}
	raw, err := socket.SyscallConn()
	if err == nil {
		var sent error
		err = raw.Control(func(fd uintptr) { sent = n.sendDescriptor("FDSTORE=1\nFDPOLL=0\nFDNAME="+name, int(fd)) })
		err = errors.Join(err, sent)
	}
	if err != nil {
		n.log.Warn("cannot hand a socket to systemd; a restart will refuse connections", "error", err)
	}
	return err == nil
}

// Forget makes systemd close the sockets that were stored under a name.
func (n *Notifier) Forget(name string) { n.send("FDSTOREREMOVE=1\nFDNAME=" + name) }

func (n *Notifier) sendDescriptor(state string, fd int) error {
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: n.socket})
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(notifyTimeout))
	raw, err := conn.SyscallConn() // WriteMsgUnix rejects connected datagram sockets
	if err != nil {
		return err
	}
	var sent error
	err = raw.Write(func(to uintptr) bool {
		sent = syscall.Sendmsg(int(to), []byte(state), syscall.UnixRights(fd), nil, 0)
		return !errors.Is(sent, syscall.EAGAIN)
	})
	return errors.Join(err, sent)
}
