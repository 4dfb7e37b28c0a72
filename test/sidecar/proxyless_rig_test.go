package sidecar

import (
	"context"
	"net"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	xdscreds "google.golang.org/grpc/credentials/xds"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/xds"

	"supercluster/test/testutil/wait"
)

// spawn starts a program whose output is appended to the file "output".
func (u *user) spawn(program string, args ...string) *process {
	u.Helper()
	out, err := os.OpenFile(u.Path("output"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	u.Must(err)
	defer out.Close()
	cmd := u.command(program, args...)
	cmd.Stdout, cmd.Stderr = out, out
	return u.background(cmd)
}

// bootstrap returns the standard output of `proxy bootstrap`.
func (u *user) bootstrap(args ...string) []byte {
	u.Helper()
	out, err := u.command(binary, append([]string{"proxy", "bootstrap"}, args...)...).Output()
	u.Must(err)
	return out
}

// join starts an agent for a service, and returns the bootstrap of its gRPC process.
func (u *user) join(service string, flags ...string) []byte {
	u.Helper()
	u.spawn(binary, "agent", "--service", service, "--cert-dir", service)
	u.await(service+"/cert.pem", "END CERTIFICATE")
	return u.bootstrap(append([]string{"--grpc", service + "-" + u.namespace, "--service", service, "--cert-dir", service}, flags...)...)
}

func (u *user) apply(text string) {
	u.Helper()
	u.Write("apply.yaml", text)
	u.expect(0, "", "apply", "-f", "apply.yaml")
}

func (u *user) registerAt(service, id, port string, flags ...string) {
	u.Helper()
	u.expect(0, "", append([]string{"service", "register", service, "--id", id, "--address", "127.0.0.1", "--port", port}, flags...)...)
}

type grpcServer interface {
	grpc.ServiceRegistrar
	Serve(net.Listener) error
	Stop()
}

// serveGRPC runs a health service on an address, and returns the port.
func (u *user) serveGRPC(s grpcServer, network, address string) string {
	l, err := net.Listen(network, address)
	u.Must(err)
	healthpb.RegisterHealthServer(s, health.NewServer())
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	u.Cleanup(func() { s.Stop(); serving.Wait() })
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}

func (u *user) plainServer() string { return u.serveGRPC(grpc.NewServer(), "tcp", "127.0.0.1:0") }

// xdsServer returns an xDS-enabled server with xDS credentials.
func (u *user) xdsServer(bootstrap []byte) grpcServer {
	creds, err := xdscreds.NewServerCredentials(xdscreds.ServerOptions{FallbackCreds: insecure.NewCredentials()})
	u.Must(err)
	s, err := xds.NewGRPCServer(grpc.Creds(creds), xds.BootstrapContentsForTesting(bootstrap))
	u.Must(err)
	return s
}

// dial returns a proxyless client of a port of a service in the user's namespace.
func (u *user) dial(bootstrap []byte, service, port string) *grpc.ClientConn {
	creds, err := xdscreds.NewClientCredentials(xdscreds.ClientOptions{FallbackCreds: insecure.NewCredentials()})
	u.Must(err)
	resolver, err := xds.NewXDSResolverWithConfigForTesting(bootstrap)
	u.Must(err)
	if u.namespace != "default" {
		service += "." + u.namespace
	}
	if port != "" {
		service += "." + port
	}
	return u.connect("xds:///"+service, grpc.WithTransportCredentials(creds), grpc.WithResolvers(resolver))
}

func (u *user) connect(target string, options ...grpc.DialOption) *grpc.ClientConn {
	conn, err := grpc.NewClient(target, append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, options...)...)
	u.Must(err)
	u.Cleanup(func() { conn.Close() })
	return conn
}

// result describes a call.
type result struct {
	err error
	// port is that of the peer, and local the address of this end of the connection.
	port, local string
	// id is the SPIFFE ID of the peer, and issuer the key of its CA. Both are empty for plaintext.
	id, issuer string
}

func check(conn *grpc.ClientConn, headers ...string) (r result) {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(context.Background(), headers...), patience/2)
	defer cancel()
	var p peer.Peer
	_, r.err = healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{}, grpc.Peer(&p))
	if p.Addr != nil {
		r.port, r.local = strconv.Itoa(p.Addr.(*net.TCPAddr).Port), p.LocalAddr.String()
	}
	if info, ok := p.AuthInfo.(credentials.TLSInfo); ok {
		r.id, r.issuer = info.SPIFFEID.String(), string(info.State.PeerCertificates[0].AuthorityKeyId)
	}
	return r
}

// reaches repeats a call until it has a status code.
func (u *user) reaches(want codes.Code, conn *grpc.ClientConn, headers ...string) result {
	u.Helper()
	var r result
	done := func() bool {
		r = check(conn, headers...)
		return status.Code(r.err) == want
	}
	if !wait.Until(patience, 5*time.Millisecond, done) {
		u.Fatalf("got %v, want %v; output:\n%s\n%s", r.err, want, u.Read("output"), u.expect(0, "", "proxy", "status"))
	}
	return r
}

// load makes calls until the result is called, and fails the test if one fails.
func load(t *testing.T, call func() result) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			if r := call(); r.err != nil {
				t.Errorf("a call failed: %v", r.err)
				return
			}
		}
	})
	return func() { cancel(); running.Wait() }
}
