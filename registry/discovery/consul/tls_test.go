package consul

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testdiscovery"
)

func TestFollow_NamesTheCauseOfATLSError(t *testing.T) {
	plain, secure := httptest.NewServer(newFakeConsul()), httptest.NewUnstartedServer(newFakeConsul())
	defer plain.Close()
	secure.TLS, secure.Config.ErrorLog = &tls.Config{ClientAuth: tls.RequireAnyClientCert}, log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	for _, c := range []struct {
		address, want string
		trusted       bool
	}{
		{"http://" + secure.Listener.Addr().String(), "use https://", true},
		{"https://" + plain.Listener.Addr().String(), "use http://", true},
		{secure.URL, "check tls.client_secret", true},
		{secure.URL, "check tls.ca and tls.server_name", false},
	} {
		r := testdiscovery.New(t)
		env := r.Environment()
		env.Dial = new(net.Dialer).DialContext
		env.TLS = func(context.Context, *pb.DiscoveryTLS) (*tls.Config, error) {
			config := &tls.Config{RootCAs: x509.NewCertPool()}
			if c.trusted {
				config.RootCAs.AddCert(secure.Certificate())
			}
			return config, nil
		}
		p, err := New(&pb.Discovery{Consul: &pb.ConsulDiscovery{Address: c.address}}, env)
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Follow(t.Context(), r); strings.Count(err.Error(), c.want) != 1 {
			t.Errorf("%s: got %v, want %q once", c.address, err, c.want)
		}
	}
}
