package programs

import (
	"crypto/tls"
	"io"
	"net"
	"path/filepath"
	"sync"
	"testing"
)

func testPythonClients(s *session) {
	testScript(s, func(address string) []string {
		return []string{s.installed("python/bin/python"), script(s, "clients.py"), address, tunnel(s, address)}
	})
}

func testNodeClient(s *session) {
	modules := filepath.Dir(s.installed("node/node_modules/etcd3"))
	testScript(s, func(address string) []string {
		return []string{"env", "NODE_PATH=" + modules, "node", script(s, "client.js"), address}
	})
}

func script(s *session, name string) string {
	path, err := filepath.Abs(filepath.Join("testdata", name))
	s.Must(err)
	return path
}

// testScript runs a script against a follower. The full form repeats it while a node is down.
func testScript(s *session, command func(address string) []string) {
	run := func() { s.Must(same(s.run(s.command(command(s.region.follower())...)), "passed\n")) }
	run()
	if testing.Short() {
		return
	}
	for range outageCount() {
		s.loseLeader()
		s.put("elected", "")
		run()
	}
}

// tunnel returns an address that forwards connections to a node over TLS, as stunnel would. aetcd does not support TLS.
func tunnel(s *session, address string) string {
	dialer := tls.Dialer{Config: s.region.tlsConfig(s.tenant)}
	dialer.Config.NextProtos = []string{"h2"}
	return forward(s, func() (net.Conn, error) { return dialer.DialContext(s.Context(), "tcp", address) })
}

// forward returns an address that joins each of its connections to one from dial. The calls of dial do not overlap.
func forward(s *session, dial func() (net.Conn, error)) string {
	listener, err := new(net.ListenConfig).Listen(s.Context(), "tcp", "127.0.0.1:0")
	s.Must(err)
	var running sync.WaitGroup
	s.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := dial()
			if err != nil {
				_ = client.Close()
				continue
			}
			running.Go(func() { pipe(server, client) })
			running.Go(func() { pipe(client, server) })
		}
	})
	return listener.Addr().String()
}
