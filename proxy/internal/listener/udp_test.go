package listener

import (
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// udpBackend responds to each datagram with its source, several times.
func (f fixture) udpBackend(responses int) string {
	c := must(net.ListenPacket("udp", "127.0.0.1:0"))
	f.t.Cleanup(func() { _ = c.Close() })
	go func() {
		b := make([]byte, 16)
		for _, from, err := c.ReadFrom(b); err == nil; _, from, err = c.ReadFrom(b) {
			for range responses {
				_, _ = c.WriteTo([]byte(from.String()), from)
			}
		}
	}()
	return c.LocalAddr().String()
}

func (f fixture) udpListener(settings string) string {
	f.put("l", "127.0.0.1:0", "UDP "+settings, `forwards{cluster:"udp"}`)
	return f.Addresses()[0].Address
}

func (f fixture) response(c net.Conn) string {
	f.t.Helper()
	b := make([]byte, 64)
	n, err := c.Read(b)
	f.check(err)
	return string(b[:n])
}

// query returns the address of the client's session.
func (f fixture) query(c net.Conn) string {
	f.t.Helper()
	must(io.WriteString(c, "query"))
	return f.response(c)
}

func TestUDP_LongestIdleSessionMakesRoom(t *testing.T) {
	for name, limit := range map[string]func(fixture){
		"sessions":    func(f fixture) { f.sessions.limit = 2 },
		"connections": func(f fixture) { f.connections.limit = 2 },
		"service": func(f fixture) {
			const bounded = `name:"udp" type:EDS circuit_breakers{thresholds{max_connections{value:2}}}`
			f.check(f.config.Clusters.Put(decode(&clusterv3.Cluster{}, bounded)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.cluster("udp", f.udpBackend(1))
			limit(f)
			at := f.udpListener("")
			active := f.dial("udp", at)
			session := f.query(active)
			for range 20 {
				f.query(f.dial("udp", at))
				if f.query(active) != session || f.sessions.used.Load() != 2 {
					t.Fatalf("the active session has changed, or there are %d", f.sessions.used.Load())
				}
			}
		})
	}
}

func TestUDP_SessionMakesRoomWithoutDescriptors(t *testing.T) {
	f := newFixture(t)
	f.cluster("udp", f.udpBackend(1))
	at := f.udpListener("")
	first, second := f.dial("udp", at), f.dial("udp", at)
	f.query(first)
	var limit syscall.Rlimit
	f.check(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	f.check(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: min(limit.Cur, 1024), Max: limit.Max}))
	defer func() { f.check(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()
	for fd, err := syscall.Dup(0); err == nil; fd, err = syscall.Dup(0) {
		defer syscall.Close(fd)
	}
	f.query(second)
}

func TestUDP_SessionEndsAfterItsResponses(t *testing.T) {
	f := newFixture(t)
	ended := func() bool { return f.sessions.used.Load() == 0 }
	f.cluster("udp", f.udpBackend(2))
	c := f.dial("udp", f.udpListener("expected_responses:2"))
	for range 50 { // a query often meets the end of the previous session
		must(io.WriteString(c, "A"))
		must(io.WriteString(c, "AAAA"))
		for range 4 {
			f.response(c)
		}
	}
	wait.For(t, patience, "the session to end", ended)

	f.query(f.dial("udp", f.udpListener("expected_responses:0")))
	wait.For(t, patience, "the session without responses to end", ended)
}

func TestUDP_ClosedPortIsAFailure(t *testing.T) {
	f := newFixture(t)
	// A connected socket keeps its port, and refuses the datagrams of others.
	open := f.udpBackend(1)
	f.cluster("udp", open, f.dial("udp", open).LocalAddr().String())
	defaults := &clusterv3.Cluster{}
	f.check(proto.Unmarshal(must(resources.EnvoyCluster(ir.Cluster{Name: "udp"})).Message, defaults))
	defaults.OutlierDetection.BaseEjectionTime.Seconds = int64(time.Hour.Seconds())
	f.check(f.config.Clusters.Put(defaults))
	at := f.udpListener("")
	for range 20 {
		f.query(f.dial("udp", at))
	}
	for range 4 {
		if e := f.config.Clusters.Get("udp").Pick(nil); e.Address() != open {
			t.Fatal("the endpoint with the closed port is still in use")
		}
	}
}
