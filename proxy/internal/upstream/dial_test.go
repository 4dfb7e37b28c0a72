package upstream

import (
	"bufio"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	proxyproto "github.com/pires/go-proxyproto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/message"
	"supercluster/registry/plan"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testca"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func pemOf(ca *testca.Authority) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Leaf.Raw}))
}

func serveTLS(t *testing.T, own tls.Certificate, sni string, clients *testca.Authority) []plan.Endpoint {
	config := &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if hello.ServerName != sni || !slices.Equal(hello.SupportedProtos, []string{"http/1.1"}) {
			t.Errorf("got SNI %q and ALPN %q", hello.ServerName, hello.SupportedProtos)
		}
		return &own, nil
	}}
	if clients != nil {
		config.ClientAuth, config.ClientCAs = tls.RequireAndVerifyClientCert, clients.Pool()
	}
	return serve(tls.NewListener(listen(t), config), echo)
}

func call(t *testing.T, c *Cluster) error {
	conn, err := c.Pick(nil).Dial(t.Context(), nil)
	if err != nil {
		return err
	}
	defer conn.abort()
	return ping(conn)
}

func TestDial_BackendTLS(t *testing.T) {
	f, ca := start(t), testca.New()
	web := serveTLS(t, ca.Issue(testca.Names("*.web.test", "127.0.0.9")), "front", nil)
	for settings, works := range map[*pb.BackendTLS]bool{
		{Ca: pemOf(ca), Name: "a.web.test"}:           true,
		{Ca: pemOf(ca), Name: "127.0.0.9"}:            true,
		{InsecureSkipVerify: true}:                    true,
		{Ca: pemOf(ca), Name: "db.test"}:              false,
		{Ca: pemOf(testca.New()), Name: "a.web.test"}: false,
	} {
		settings.Sni = "front"
		err := call(t, f.put(ir.Cluster{TLS: settings}, "", web))
		equal(t, fmt.Sprint(settings.GetName(), ": ", err), err == nil, works)
	}
}

func TestIdle_SeesWhatTLSHasBuffered(t *testing.T) {
	e := start(t).put(ir.Cluster{TLS: &pb.BackendTLS{InsecureSkipVerify: true}}, "", serveTLS(t, testca.New().Issue(), "", nil)).Pick(nil)
	conn := must(e.Connect(t.Context(), nil))
	ok(t, ping(conn))
	t.Log("allocations:", testing.AllocsPerRun(100, func() {
		conn.Release()
		equal(t, "quiet connection", e.Idle(nil), conn)
	}))
	must(conn.Write([]byte("xy")))
	must(conn.Read(make([]byte, 1)))
	conn.Release()
	equal(t, "connection with unread data", e.Idle(nil), nil)
}

func TestDial_Mesh(t *testing.T) {
	f, ca, path := start(t), testca.New(), filepath.Join(t.TempDir(), "edge")
	testca.Write(path, ca.Issue(testca.Names("spiffe://east/edge")))
	own := must(resources.CertificateSecret(resources.WorkloadSecret, string(must(os.ReadFile(path+".pem"))), string(must(os.ReadFile(path+".key")))))
	roots := must(resources.MeshRoots(&workload.Trust{Domains: []workload.Domain{{Name: "east", Roots: pemOf(ca)}}}))
	web, plain := serveTLS(t, ca.Issue(testca.Names("spiffe://east/web")), "web", ca), serve(listen(t), echo)
	peer := func(id string) ir.Cluster { return ir.Cluster{Peer: &ir.Peer{ServerName: "web", IDs: []string{id}}} }
	ok(t, call(t, f.put(peer("spiffe://east/web"), "", plain)))

	web[0].Mutual, plain[0].Mutual = true, true
	c := f.put(peer("spiffe://east/web"), "", web)
	equal(t, "warm without secrets", f.Warm("web"), false)
	equal(t, "connected without secrets", call(t, c) == nil, false)
	ok(t, errors.Join(f.secrets.Put(decode(own, &tlsv3.Secret{})), f.secrets.Put(decode(roots, &tlsv3.Secret{})), call(t, c)))
	equal(t, "warm", f.Warm("web"), true)

	equal(t, "another service accepted", call(t, f.put(peer("spiffe://east/db"), "")) == nil, false)
	for _, cluster := range []ir.Cluster{{}, peer("spiffe://east/web")} {
		equal(t, "plaintext accepted", call(t, f.put(cluster, "", plain)) == nil, false)
		_, err := c.Pick(nil).DialUDP(func() bool { return false })
		equal(t, "UDP accepted", err == nil, false)
	}
}

func TestDial_ProxyHeader(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	l := must(net.Listen("unix", "web"))
	t.Cleanup(func() { _ = l.Close() })
	tcp, unix := serve(listen(t), echo), serve(l, echo)
	client := &message.Conn{Remote: netip.MustParseAddrPort("192.0.2.1:5"), Local: netip.MustParseAddrPort("192.0.2.2:6")}
	for _, c := range []struct {
		version pb.ProxyProtocol
		at      []plan.Endpoint
		client  *message.Conn
		want    string
	}{
		{1, tcp, client, "1 false 192.0.2.2:6 192.0.2.1:5"},
		{2, tcp, client, "2 false 192.0.2.2:6 192.0.2.1:5"},
		{1, unix, client, "2 false 192.0.2.2:6 192.0.2.1:5"},
		{1, tcp, nil, "1 false " + tcp[0].Addr.String()},
		{2, tcp, nil, "2 true"},
	} {
		conn := must(start(t).put(ir.Cluster{ProxyProtocol: c.version}, "", c.at).Pick(nil).Dial(t.Context(), c.client))
		h := must(proxyproto.Read(bufio.NewReader(conn)))
		ok(t, conn.Close())
		if got := fmt.Sprint(h.Version, h.Command.IsLocal(), h.DestinationAddr, h.SourceAddr); !strings.HasPrefix(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestDialUDP(t *testing.T) {
	server := must(net.ListenPacket("udp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = server.Close() })
	e := start(t).put(ir.Cluster{}, `"bounds": {"connections": 1}`, []plan.Endpoint{{Addr: netip.MustParseAddrPort(server.LocalAddr().String())}}).Pick(nil)
	for range 2 {
		conn := must(e.DialUDP(func() bool { return false }))
		equal(t, "peer", conn.RemoteAddr().String(), server.LocalAddr().String())
		_, err := e.DialUDP(func() bool { return false })
		equal(t, "a second session", err, ErrOverflow)
		ok(t, conn.Close())
	}
}
