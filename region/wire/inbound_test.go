package wire

import (
	"crypto/tls"
	"net"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

// silent holds many connections to an address on which it says nothing, and opens each again a moment after it was closed.
func silent(t *testing.T, address string, n int) {
	t.Helper()
	end := make(chan struct{})
	var all, open sync.WaitGroup
	open.Add(n)
	for range n {
		all.Go(func() {
			first := sync.OnceFunc(open.Done)
			defer first()
			for {
				conn, err := net.Dial("tcp", address)
				first()
				if err != nil {
					return
				}
				stop := make(chan struct{})
				go func() {
					defer close(stop)
					_, _ = conn.Read(make([]byte, 1))
				}()
				select {
				case <-end:
					conn.Close()
					<-stop
					return
				case <-stop:
					conn.Close()
				}
				select {
				case <-end:
					return
				case <-time.After(time.Second):
				}
			}
		})
	}
	open.Wait()
	t.Cleanup(func() { close(end); all.Wait() })
}

// However many silent connections there are, members connect to this node, and it to them.
func TestInbound_SilentConnectionsKeepNoMemberAway(t *testing.T) {
	ca := testca.New()
	server := &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue(testca.Names("127.0.0.1"))}}
	client := &tls.Config{RootCAs: ca.Pool(), Certificates: server.Certificates}
	m := newMesh(t, "n1", "n2")
	n1 := m.run(withTLS(m.config("n1"), server, client))
	silent(t, m.members["n1"], 400)
	wait.For(t, 3*time.Second, "n1 has taken the connections", func() bool {
		n1.inbound.mu.Lock()
		defer n1.inbound.mu.Unlock()
		return len(n1.inbound.unidentified) == maxUnidentified
	})
	n2 := m.run(withTLS(m.config("n2"), server, client))
	wait.For(t, 3*time.Second, "both are connected to each other", func() bool {
		return len(n1.Reachable()) == 1 && len(n2.Reachable()) == 1
	})
}

// pretended is a connection from some address.
type pretended struct {
	net.Conn
	from   string
	closed bool
}

func (p *pretended) RemoteAddr() net.Addr {
	a, _ := net.ResolveTCPAddr("tcp", p.from)
	return a
}

func (p *pretended) Close() error { p.closed = true; return nil }

func TestInbound_EvictsFromTheBusiestSource(t *testing.T) {
	var in inbound
	few := &pretended{from: "192.0.2.7:1"}
	in.add(few)
	var many []*pretended
	for i := range 2 * maxUnidentified {
		// One machine has as many IPv6 addresses as it wants.
		address := &net.TCPAddr{IP: net.ParseIP("2001:db8::"), Port: 1}
		address.IP[15], address.IP[14] = byte(i), byte(i>>8)
		one := &pretended{from: address.String()}
		many = append(many, one)
		in.add(one)
	}
	if few.closed {
		t.Error("the only connection of a source was closed for one that has many")
	}
	for i, one := range many {
		if old := i <= maxUnidentified; one.closed != old {
			t.Fatalf("connection %d of %d: closed %v", i, len(many), one.closed)
		}
	}
}

// A member that restarts again and again evicts its own connections only.
func TestInbound_OfAMember(t *testing.T) {
	var in inbound
	other := &pretended{from: "192.0.2.1:1"}
	in.identify(in.add(other), "n3", KindRaft)
	var all []*pretended
	var held []*inboundConn
	for range maxOfKind + 2 {
		one := &pretended{from: "192.0.2.2:1"}
		c := in.add(one)
		in.identify(c, "n2", KindRaft)
		all, held = append(all, one), append(held, c)
	}
	for i, one := range all {
		if old := i < 2; one.closed != old {
			t.Errorf("connection %d: closed %v", i, one.closed)
		}
	}
	if other.closed || len(in.unidentified) != 0 {
		t.Errorf("another member's connection closed %v, %d unidentified", other.closed, len(in.unidentified))
	}
	for _, c := range held {
		in.remove(c)
	}
	if left := len(in.identified[memberKind{"n2", KindRaft}]); left != 0 {
		t.Errorf("%d connections are still counted", left)
	}
}
