package authn

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"testing"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

func withCertificate(ctx context.Context, c *x509.Certificate) context.Context {
	c.Raw = fmt.Append(nil, c.DNSNames, c.URIs, c.EmailAddresses)
	return peer.NewContext(ctx, &peer.Peer{AuthInfo: credentials.TLSInfo{State: tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{c}}}}})
}

func TestWithBindings(t *testing.T) {
	policy, b := rbac.Empty("dc1"), &pb.Binding{Services: []string{"db"}}
	policy.PutTenant(2, "shop")
	for _, name := range []string{"db.example", "edge.example", "bank.example", "auth.example", "db@example.com"} {
		b.Subjects = append(b.Subjects, &pb.Subject{Type: &pb.Subject_Certificate{Certificate: name}})
	}
	value, err := proto.Marshal(b)
	if err != nil {
		t.Fatal(err)
	}
	key := rbac.Key(record.KindBinding, 2, "db")
	policy.Put(&record.Record{Key: key, Value: value})
	const workloadID = "spiffe://d/tenant/shop/ns/default/service/db"
	lists := Lists{Proxies: []string{"edge.example", "bank.example=bank"}, Authenticators: []string{"auth.example"}, Operators: []string{workloadID}}
	identify := WithBindings(Identify(lists, nil), func() *rbac.Policy { return policy })
	describe := func(c *x509.Certificate) string {
		p, err := identify(withCertificate(t.Context(), c))
		if err != nil {
			return fault.KindOf(err).String()
		}
		tenant, _ := p.DefaultScope(access.VerbDiscover, access.KindXDS, "", "")
		assumes := p.Allows(access.Request{Verb: access.VerbAssume, Kind: access.KindWorkload, Tenant: "shop", Namespace: "default", Name: "db"})
		return fmt.Sprintf("%s %s authenticated=%t assumes=%t tenant=%s", p.Name, p.Role, p.Authenticated(), assumes, tenant)
	}
	host := func(names ...string) *x509.Certificate { return &x509.Certificate{DNSNames: names} }
	uri, _ := url.Parse(workloadID)
	for want, c := range map[string]*x509.Certificate{
		"certificate:a.example anonymous authenticated=true assumes=true tenant=shop":      host("a.example", "db.example"),
		"certificate:db@example.com anonymous authenticated=true assumes=true tenant=shop": {EmailAddresses: []string{"db@example.com"}},
		"db@example.com anonymous authenticated=false assumes=false tenant=":               host("db@example.com"),
		"other.example anonymous authenticated=false assumes=false tenant=":                host("other.example"),
		"edge.example proxy authenticated=true assumes=true tenant=":                       host("edge.example"),
		"bank.example proxy authenticated=true assumes=false tenant=bank":                  host("bank.example"),
		"auth.example authenticator authenticated=true assumes=false tenant=":              host("auth.example"),
		"unauthenticated": {DNSNames: []string{"db.example"}, URIs: []*url.URL{uri}},
	} {
		if got := describe(c); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	policy = policy.Fork()
	policy.Remove(key)
	if got := describe(host("a.example", "db.example")); got != "a.example anonymous authenticated=false assumes=false tenant=" {
		t.Errorf("without the binding: %s", got)
	}
}
