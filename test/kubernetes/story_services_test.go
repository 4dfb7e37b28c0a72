package kubernetes

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"sync/atomic"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testacme"
)

// publicCA stands for Let's Encrypt. Pods can reach it, and its validations go to the gateways in turn.
type publicCA struct {
	*testacme.CA
	directory, directoryCA string
	// rootFile verifies the certificates that it issues.
	rootFile string
	gateways atomic.Pointer[[]string]
}

func startPublicCA(r *rig) *publicCA {
	c := &publicCA{}
	var turn atomic.Int64
	validations := httptest.NewServer(&httputil.ReverseProxy{
		Transport: &http.Transport{DisableKeepAlives: true},
		Rewrite: func(p *httputil.ProxyRequest) {
			gateways := *c.gateways.Load()
			p.Out.URL.Scheme, p.Out.URL.Host = "http", gateways[int(turn.Add(1))%len(gateways)]+hostsDomain
		},
	})
	r.Cleanup(validations.Close)
	c.CA = testacme.Start(r.T, int(netip.MustParseAddrPort(validations.Listener.Addr().String()).Port()), false)
	c.rootFile = r.Write("public-ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Root.Raw})))

	// The address from which this process reaches the pods. Connecting a UDP socket sends nothing.
	route, err := new(net.Dialer).DialContext(r.Context(), "udp", r.address("us")+":9")
	r.Must(err)
	host := netip.MustParseAddrPort(route.LocalAddr().String()).Addr().String()
	r.Must(route.Close())
	c.directoryCA = r.sh("{ supercluster tls ca --out acme; supercluster tls issue api --host "+host+" --out acme; } >&2; cat acme/ca.pem") + "\n"
	pair, err := tls.LoadX509KeyPair(r.Path("acme/api.pem"), r.Path("acme/api.key"))
	r.Must(err)
	listener, err := new(net.ListenConfig).Listen(r.Context(), "tcp", host+":0")
	r.Must(err)
	api := &httptest.Server{Listener: listener, Config: &http.Server{Handler: c.CA}, TLS: &tls.Config{Certificates: []tls.Certificate{pair}}}
	api.StartTLS()
	r.Cleanup(api.Close)
	c.directory = api.URL + "/" + testacme.Directory
	return c
}

// resolveTo sets the regions at whose gateways the shop's name points.
func (c *publicCA) resolveTo(regions ...string) { c.gateways.Store(&regions) }

// startConsul runs the Consul of the old datacenter, with one backend and one key, and returns its address.
func startConsul(r *rig, backend string) string {
	program := need.Program(r.T, "tools/third-party.sh consul", "consul", root+"/.tools/bin/consul")
	ports, err := procs.FreePorts(3)
	r.Must(err)
	ctx, cancel := context.WithCancel(context.Background())
	cmd := r.Command(ctx, program, "agent", "-dev", "-datacenter=us", "-node=web-1", "-hcl", fmt.Sprintf(`disable_update_check = true
ports {http = %d, serf_lan = %d, server = %d, serf_wan = -1, dns = -1, grpc = -1}
service {name = "web", address = %[4]q, port = 8080, check {http = "http://%[4]s:8080/", interval = "1s"}}`, ports[0], ports[1], ports[2], backend))
	r.Must(cmd.Start())
	r.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // it was killed
	})
	address := fmt.Sprint("127.0.0.1:", ports[0])
	r.awaitOutput(backend, func() (string, error) {
		return r.trySh(fmt.Sprintf("curl -fsS -X PUT -d EUR %[1]s/v1/kv/shop/currency; curl -fsS '%[1]s/v1/health/service/web?passing'", address))
	})
	return address
}
