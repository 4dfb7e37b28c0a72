//go:build full

package grpcclients

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testdns"
	"supercluster/test/testutil/testio"
)

// serversName is the one name of all servers.
const serversName = "servers.test"

// The server that a running client is connected to goes. The client moves to another address of the one name that its bootstrap
// has, and hears there what is new.
func TestRealGRPCClients_MoveToAnotherServer(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	binary := serverBinary(t)
	each(t, func(t *testing.T, command []string) {
		move(t, binary, command, startRegion)
	})
}

// The same with TLS: the certificate of each server has the one name. Node's client takes no certificates for its servers.
func TestRealGRPCClients_MoveToAnotherServerWithTLS(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	binary := serverBinary(t)
	dir := t.TempDir()
	for _, args := range [][]string{
		{"ca"}, {"issue", "n1", "--host", "127.0.0.1", "--host", "127.0.0.2", "--host", serversName}, {"issue", "ops.test"}, {"issue", "client.test"},
	} {
		if out, err := exec.Command(binary, append(append([]string{"tls"}, args...), "--out", dir)...).CombinedOutput(); err != nil {
			t.Fatalf("tls %s: %v: %s", args[0], err, out)
		}
	}
	start := func(ctx context.Context, t *testing.T, group *procs.Group, binary, grpc string) region {
		return startSecure(ctx, t, group, binary, grpc, dir)
	}
	file := func(name string) string { return filepath.Join(dir, name) }
	each(t, func(t *testing.T, command []string) {
		move(t, binary, command, start, "--ca", file("ca.pem"), "--cert", file("client.test.pem"), "--key", file("client.test.key"))
	}, "node")
}

// move has a client move from one of two servers to the other. flags are for the command that makes its bootstrap.
func move(t *testing.T, binary string, command []string, start func(context.Context, *testing.T, *procs.Group, string, string) region, flags ...string) {
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	group := newGroup(t)
	left := start(ctx, t, group, binary, "")
	_, port, err := net.SplitHostPort(left.address)
	if err != nil {
		t.Fatal(err)
	}
	other := start(ctx, t, group, binary, net.JoinHostPort("127.0.0.2", port))
	first, second := backend(t, "b1"), backend(t, "b2")
	left.register(ctx, t, "b1", first)
	other.register(ctx, t, "b1", first)
	name := net.JoinHostPort(serversName, port)
	w := watch(ctx, t, command, writeBootstrap(ctx, t, binary, func(text string) string {
		return strings.ReplaceAll(text, name, "dns://"+nameServer(t)+"/"+name) // asks the test instead of this machine
	}, append(flags, "--server", left.address, "--connect", name)...))
	w.until("b1", 30*time.Second)

	if left.proxies(ctx, t) == 0 {
		left, other = other, left
	}
	if err := left.process.Kill(); err != nil {
		t.Fatal(err)
	}
	other.deregister(ctx, t, "b1")
	other.register(ctx, t, "b2", second)
	w.until("b2", 45*time.Second)
}

// startSecure starts a region of one node that takes TLS only, its gRPC on an address if one is given.
func startSecure(ctx context.Context, t *testing.T, group *procs.Group, binary, address, dir string) region {
	t.Helper()
	ports, err := procs.FreePorts(6)
	if err != nil {
		t.Fatal(err)
	}
	at := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", ports[i]) }
	if address == "" {
		address = at(0)
	}
	// The group removes its directory only after it has stopped the server.
	data := filepath.Join(group.Dir, fmt.Sprint("data-", ports[1]))
	config, err := json.Marshal(map[string]any{
		"region": "dc1", "node": "n1", "data-dir": data, "members": map[string]string{"n1": at(1)},
		"listen":    map[string]string{"grpc": address, "http": at(2), "dns": at(3), "probe": at(4), "admin": at(5)},
		"tls":       map[string]string{"cert": filepath.Join(dir, "n1.pem"), "key": filepath.Join(dir, "n1.key"), "client-ca": filepath.Join(dir, "ca.pem")},
		"operators": []string{"ops.test"}, "proxies": []string{"client.test=default"},
	})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "n1.json")
	testio.WriteFile(t, path, config)
	process, err := group.Start("secure", binary, "server", "--config", path, "--bootstrap")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(operator(t, dir)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	err = procs.WaitUntil(ctx, "the server", func(ctx context.Context) bool {
		_, err := pb.NewRegistryServiceClient(conn).ListServices(ctx, &pb.ListServicesRequest{})
		return err == nil
	}, process)
	if err != nil {
		t.Fatal(err)
	}
	return region{address: address, conn: conn, process: process}
}

// operator is who may do everything.
func operator(t *testing.T, dir string) credentials.TransportCredentials {
	t.Helper()
	cert, err := tls.LoadX509KeyPair(filepath.Join(dir, "ops.test.pem"), filepath.Join(dir, "ops.test.key"))
	if err != nil {
		t.Fatal(err)
	}
	ca := testio.ReadFile(t, filepath.Join(dir, "ca.pem"))
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	return credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: pool})
}

// nameServer answers every question for addresses with 127.0.0.1 and 127.0.0.2.
func nameServer(t *testing.T) string {
	t.Helper()
	return testdns.Serve(t, "A", func() []string { return []string{"127.0.0.1", "127.0.0.2"} })
}
