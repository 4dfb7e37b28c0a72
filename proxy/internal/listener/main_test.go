package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/router"
	"supercluster/proxy/internal/stats"
	"supercluster/proxy/internal/upstream"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

const patience = 20 * time.Second

func TestMain(m *testing.M) {
	_ = os.Unsetenv("NOTIFY_SOCKET")
	goleak.VerifyTestMain(m)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func decode[M proto.Message](m M, format string, args ...any) M {
	return must(m, prototext.Unmarshal(fmt.Appendf(nil, format, args...), m))
}

type fixture struct {
	*Set
	t testing.TB
}

func newFixture(t testing.TB) fixture {
	log, store := slog.New(slog.DiscardHandler), certs.NewStore()
	counts := stats.New(0)
	clusters := upstream.NewSet(store, counts, log)
	logs := accesslog.NewSet(clusters, log)
	f := fixture{NewSet(Config{ID: "edge", Certs: store, Clusters: clusters, Routes: router.New(clusters, nil), Logs: logs, Stats: counts}), t}
	t.Cleanup(func() {
		f.stop()
		f.check(errors.Join(logs.Run(t.Context()), clusters.Run(t.Context())))
		if n := f.connections.used.Load() + f.sessions.used.Load(); n != 0 {
			t.Errorf("%d connections are still counted", n)
		}
	})
	return f
}

func (f fixture) stop() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	f.Shutdown(ctx)
	f.sockets.Close()
}

func (f fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f fixture) cluster(name string, addresses ...string) {
	endpoints := ""
	for _, a := range addresses {
		at := netip.MustParseAddrPort(a)
		endpoints += fmt.Sprintf(`lb_endpoints{endpoint{address{socket_address{address:"%s" port_value:%d}}}}`, at.Addr(), at.Port())
	}
	f.check(f.config.Clusters.Put(decode(&clusterv3.Cluster{}, `name:%q type:EDS`, name)))
	f.check(f.config.Clusters.PutEndpoints(decode(&endpointv3.ClusterLoadAssignment{}, `cluster_name:%q endpoints{%s}`, name, endpoints)))
}

func (f fixture) backend(name string, serve func(net.Conn)) string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	f.t.Cleanup(func() { _ = l.Close() })
	go acceptAll(f.t.Context(), l, f.config.Log, func(c net.Conn) {
		go func() {
			defer c.Close()
			serve(c)
		}()
	})
	f.cluster(name, l.Addr().String())
	return l.Addr().String()
}

func echo(c net.Conn) {
	_, _ = io.CopyBuffer(struct{ io.Writer }{c}, struct{ io.Reader }{c}, make([]byte, 2048))
}

func (f fixture) certificate(name string, c tls.Certificate) {
	path := filepath.Join(f.t.TempDir(), "c")
	testca.Write(path, c)
	f.check(f.config.Certs.Put(decode(&tlsv3.Secret{}, `name:%q tls_certificate{certificate_chain{filename:%q} private_key{filename:%q}}`, name, path+".pem", path+".key")))
}

func freeAddress() string {
	return fmt.Sprint("127.0.0.1:", must(procs.FreePorts(1))[0])
}

const toEcho = `forwards{cluster:"echo"}`

// listenerAt returns a listener. settings begins with the protocol.
func listenerAt(address, settings, rest string) *pb.BuiltinListener {
	l := decode(&pb.BuiltinListener{}, `settings{address:%q protocol:LISTENER_PROTOCOL_%s} %s`, address, settings, rest)
	if at, err := netip.ParseAddrPort(address); err == nil {
		l.Settings.Address, l.Settings.Port = at.Addr().String(), uint32(at.Port())
	}
	return l
}

func (f fixture) put(name, address, settings, rest string) string {
	f.t.Helper()
	f.check(f.Put(name, listenerAt(address, settings, rest)))
	return address
}

func (f fixture) dial(network, address string) net.Conn {
	f.t.Helper()
	c, err := net.Dial(network, address)
	f.check(err)
	f.check(c.SetDeadline(time.Now().Add(patience)))
	f.t.Cleanup(func() { _ = c.Close() })
	return c
}

func ping(c net.Conn) error {
	b := []byte("ping")
	_, err := c.Write(b)
	if err == nil {
		_, err = io.ReadFull(c, b)
	}
	if err == nil && string(b) != "ping" {
		return fmt.Errorf("received %q", b)
	}
	return err
}

func (f fixture) wantClosed(c net.Conn) {
	f.t.Helper()
	if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		f.t.Fatalf("the connection is open: %v", err)
	}
}
