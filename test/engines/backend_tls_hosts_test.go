package engines

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

func TestEnvoy_BackendTLSAcceptsTheHostName(t *testing.T) {
	envoyBinary(t)
	ca := testca.New()
	trusted := testxds.PEMOf(ca.Certificate)
	tests := []struct {
		service, certificate string
		tls                  *pb.BackendTLS
		sni                  string // empty if the certificate is rejected
	}{
		{"host", "localhost", &pb.BackendTLS{Ca: trusted}, "host"},
		{"route", "localhost", &pb.BackendTLS{Ca: trusted}, "localhost"},
		{"own", "own", &pb.BackendTLS{Ca: trusted}, "own"},
		{"sni", "localhost", &pb.BackendTLS{Ca: trusted, Sni: "shop.example"}, "shop.example"},
		{"named", "web.internal", &pb.BackendTLS{Ca: trusted, Name: "web.internal"}, "web.internal"},
		{"neither", "other", &pb.BackendTLS{Ca: trusted}, ""},
		{"only-the-name", "localhost", &pb.BackendTLS{Ca: trusted, Name: "web.internal"}, ""},
	}
	r := newRegistry(t)
	for _, tt := range tests {
		service := &pb.Service{Name: tt.service, Tls: tt.tls}
		if tt.service == "route" {
			service.Metadata = map[string]string{registry.RouteMark: tt.service}
		}
		r.Define(t, service)
		r.Register(t, tt.service, secured(t, ca.Issue(testca.Names(tt.certificate)), nil).port, atLocalhost)
		r.Route(t, tt.service, tt.service+".example", "/", tt.service)
	}
	impostor := secured(t, ca.Issue(testca.Names("localhost")), nil)
	r.Register(t, "host", impostor.port)
	e := runEnvoy(t, start(t, r).address)
	wait.For(t, patience, "the rejection of another instance's certificate", func() bool {
		e.get("host.example", "/")
		return strings.Contains(impostor.log.String(), "certificate")
	})
	for _, tt := range tests {
		code, body := e.get(tt.service+".example", "/")
		if tt.sni == "" && code != 503 || tt.sni != "" && !strings.HasSuffix(body, `"`+tt.sni+`"`) {
			t.Errorf("%s: %d %s, want the server name %q", tt.service, code, body, tt.sni)
		}
	}
}
