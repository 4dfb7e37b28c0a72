package registry

import (
	"crypto/x509"
	"encoding/pem"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
	"supercluster/test/testutil/testca"
)

func TestPutServiceOp_TLS(t *testing.T) {
	ca := testca.New()
	good := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Leaf.Raw}))
	key, err := x509.MarshalPKCS8PrivateKey(ca.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	secret := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	s := newStore(t)
	for _, tt := range []struct {
		name  string
		in    *pb.BackendTLS
		field string // below service.tls
		text  string
	}{
		{"nothing", &pb.BackendTLS{}, "", ""},
		{"all", &pb.BackendTLS{Ca: "our CA\n" + good + good, Name: "::1", Sni: "a.example", Certificate: "/c.pem", Key: "/c.key"}, "", ""},
		{"any certificate", &pb.BackendTLS{InsecureSkipVerify: true, Sni: "a.example"}, "", ""},
		{"any certificate of a CA", &pb.BackendTLS{InsecureSkipVerify: true, Ca: good}, ".insecure_skip_verify", "remove it to verify"},
		{"a path as CA", &pb.BackendTLS{Ca: "/etc/ca.pem"}, ".ca", "contains no certificate"},
		{"a key", &pb.BackendTLS{Ca: good + secret}, ".ca", "must not contain a private key"},
		{"half a certificate", &pb.BackendTLS{Ca: good + good[:100]}, ".ca", "block 2 has no matching END line"},
		{"no certificate inside", &pb.BackendTLS{Ca: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE"}))}, ".ca", "cannot be parsed"},
		{"a pattern", &pb.BackendTLS{Name: "*.example"}, ".name", "neither a host name nor an IP address"},
		{"an address to send", &pb.BackendTLS{Sni: "10.0.0.1"}, ".sni", "SNI requires a host name"},
		{"no key", &pb.BackendTLS{Certificate: "/c.pem"}, ".key", "is missing"},
		{"a relative path", &pb.BackendTLS{Certificate: "c.pem", Key: "/c.key"}, ".certificate", "is not an absolute file path"},
		{"a key as its path", &pb.BackendTLS{Certificate: "/c.pem", Key: secret}, ".key", "must be a file path, not the contents of the file"},
	} {
		_, _, err := PutServiceOp(s.view, &pb.Service{Name: "web", Tls: tt.in}, 0, Write{})
		wantFault(t, err, fault.Invalid, "service.tls"+tt.field, tt.text)
	}
	for namespace, want := range map[string]string{"": "web", "default": "web", "prod": "web.prod"} {
		in := &pb.Service{Namespace: namespace, Name: "web", Tls: &pb.BackendTLS{}}
		if err := normalService(in); err != nil || in.GetTls().GetName() != want || in.GetTls().GetCa() != policy.SystemCA {
			t.Errorf("in namespace %q: %v, %v", namespace, in.GetTls(), err)
		}
	}
}

// An old stored definition has no defaults, and proxies verify certificates all the same.
func TestView_TLSWithoutDefaults(t *testing.T) {
	s := newStore(t)
	op, _, err := PutServiceOp(s.view, &pb.Service{Name: "web"}, 0, Write{})
	if err != nil {
		t.Fatal(err)
	}
	if op.Txn.Then[0].Value, err = encode(&pb.Service{Tls: &pb.BackendTLS{}}); err != nil {
		t.Fatal(err)
	}
	s.must(t, op)
	sv, _ := s.view.Service(ServiceOf("", "", "web"))
	if got := sv.Definition.GetTls(); got.GetCa() != policy.SystemCA || got.GetName() != "web" {
		t.Errorf("verified by %q for %q", got.GetCa(), got.GetName())
	}
}

func TestRegisterOp_AcceptsEveryTypeOfCheck(t *testing.T) {
	s := newStore(t)
	for number, name := range pb.CheckType_name {
		if number == 0 || pb.CheckType(number) == pb.CheckType_CHECK_TYPE_MAINTENANCE { // a registration adds none
			continue
		}
		in := web("a")
		in.Checks = []*pb.Check{tcpCheck("first"), {Type: pb.CheckType(number)}}
		if pb.CheckType(number) == pb.CheckType_CHECK_TYPE_ALIAS {
			in.Checks[1].Alias = &pb.CheckAlias{Service: "db", Instance: "a"}
		}
		if _, _, err := RegisterOp(s.view, in, Write{}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// What a check was answered does not count for another certificate or another datagram.
func TestSameQuestion_OfNewChecks(t *testing.T) {
	in := web("a")
	const udp = pb.CheckType_CHECK_TYPE_UDP
	was := &pb.Check{Type: udp, Tls: &pb.BackendTLS{Name: "a"}, Udp: &pb.UDPProbe{Send: "a"}}
	for name, next := range map[string]*pb.Check{
		"name":     {Type: udp, Tls: &pb.BackendTLS{Name: "b"}, Udp: was.GetUdp()},
		"datagram": {Type: udp, Tls: was.GetTls(), Udp: &pb.UDPProbe{Send: "b"}},
	} {
		if SameQuestion(in, in, was, next) {
			t.Errorf("another %s is the same question", name)
		}
	}
}
