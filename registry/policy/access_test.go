package policy_test

import (
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestPutAccess(t *testing.T) {
	const key = `{"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}`
	const keys, ed448 = `{"keys": [` + key + `]}`, `{"kty": "OKP", "crv": "Ed448", "x": "MTEx"}`
	const entra = "https://login.microsoftonline.com/"
	rule := func(r *pb.AccessRule) *pb.Access { return &pb.Access{Allow: []*pb.AccessRule{r}} }
	jwt := func(keys string) *pb.Access {
		return &pb.Access{Jwt: &pb.Jwt{Issuer: "https://id.example", Jwks: keys}}
	}
	for _, tt := range []struct {
		name string
		in   *pb.Access
		want string // "": it is taken
	}{
		{"a token", jwt(keys), ""},
		{"a rule", rule(&pb.AccessRule{Methods: []string{"get"}, Paths: []string{"/a"}, Claims: map[string]string{"a.b": "c"}, Clients: []string{"::1", "10.0.0.0/8"}}), ""},
		{"nothing", &pb.Access{}, "must specify at least one authentication or authorization method"},
		{"no issuer", &pb.Access{Jwt: &pb.Jwt{Jwks: keys}}, "access.jwt.issuer"},
		{"discovery", jwt(""), ""},
		{"no discovery", &pb.Access{Jwt: &pb.Jwt{Issuer: "a"}}, "must be an https URL for key discovery"},
		{"plain HTTP", &pb.Access{Jwt: &pb.Jwt{Issuer: "a", Keys: &pb.KeyService{Url: "http://id.example"}}}, "access.jwt.keys.url"},
		{"a damaged key", jwt(`{"keys": [{"kty": "RSA", "n": "...", "e": "AQAB"}]}`), "keys[0]"},
		{"an unsupported curve", jwt(`{"keys": [` + ed448 + `]}`), `keys[0] uses the unsupported curve "Ed448"`},
		{"that beside a usable key", jwt(`{"keys": [` + ed448 + `, ` + key + `]}`), ""},
		{"a byte order mark and CR", jwt("\ufeff" + strings.ReplaceAll(keys, " ", "\r")), ""},
		{"an invalid port", &pb.Access{Jwt: &pb.Jwt{Issuer: "a", Keys: &pb.KeyService{Service: "id", Host: "id.example:70000"}}}, "access.jwt.keys.host"},
		{"too many audiences", &pb.Access{Jwt: &pb.Jwt{Issuer: "https://id.example", Audiences: slices.Repeat([]string{strings.Repeat("a", 1000)}, 13)}}, "the limit is"},
		{"all tenants of Entra ID", &pb.Access{Jwt: &pb.Jwt{Issuer: entra + "common/v2.0"}}, "issuer of a single tenant"},
		{"its placeholder", &pb.Access{Login: &pb.Login{Issuer: entra + "{tenantid}/v2.0", ClientId: "a"}}, "issuer of a single tenant"},
		{"an address with a zone", rule(&pb.AccessRule{Clients: []string{"fe80::1%eth0"}}), "access.allow[0].clients[0]"},
		{"a key in the host", &pb.Access{ApiKey: &pb.ApiKey{Header: "Host"}}, "access.api_key.header"},
		{"a quote in the realm", &pb.Access{Basic: &pb.BasicAuth{Realm: `a"b`}}, "access.basic.realm"},
		{"no client", &pb.Access{Login: &pb.Login{Issuer: "https://id.example"}}, "access.login.client_id"},
		{"a URL as callback", &pb.Access{Login: &pb.Login{Issuer: "https://id.example", ClientId: "a", Callback: "https://a.example/"}}, "access.login.callback"},
		{"an identity header", &pb.Access{External: &pb.ExternalAuthorization{Service: "a", Take: []string{"Verified_Plan"}}}, "is reserved"},
		{"a pattern", rule(&pb.AccessRule{Paths: []string{"/a/*"}}), "must not contain a wildcard"},
		{"no plan", rule(&pb.AccessRule{Plans: []string{"Gold!"}}), "access.allow[0].plans[0]"},
		{"no JSON", jwt("-----BEGIN"), "access.jwt.jwks: is not valid JSON"},
		{"no key", jwt(`{"keys": [{"kty": "RSA"}]}`), "is not a valid RSA, EC or OKP public key"},
		{"a private key", jwt(`{"keys": [{"kty": "RSA", "n": "AQAB", "e": "AQAB", "d": "AQAB"}]}`), "contains a private key"},
		{"a shared secret", jwt(`{"keys": [{"kty": "oct", "k": "AQAB"}]}`), "contains a private key"},
		{"keys twice", &pb.Access{Jwt: &pb.Jwt{Issuer: "a", Jwks: keys, Keys: &pb.KeyService{Service: "id"}}}, "access.jwt"},
		{"no path", rule(&pb.AccessRule{Paths: []string{"a"}}), "access.allow[0].paths[0]"},
		{"no claim", rule(&pb.AccessRule{Claims: map[string]string{"a..b": "c"}}), "access.allow[0].claims"},
		{"no address", rule(&pb.AccessRule{Clients: []string{"10.0.0"}}), "access.allow[0].clients[0]"},
	} {
		tt.in.Name, tt.in.Target = "shop", &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}
		_, err := put(&pb.Resource{Value: &pb.Resource_Access{Access: tt.in}})
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}
