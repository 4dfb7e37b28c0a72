package sso

import (
	"encoding/pem"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testoidc"
)

func issuerWith(t *testing.T, fields string) *pb.Issuer {
	i, more := &pb.Issuer{Name: "corp", Url: issuerURL, Audiences: []string{"app"}}, &pb.Issuer{}
	testgrpc.FromText(t, more, fields)
	proto.Merge(i, more)
	return i
}

func TestNormalize_Rejects(t *testing.T) {
	for fields, want := range map[string]string{
		`name: "Corp"`:                                "issuer.name",
		`url: "http://id.example"`:                    "must be an https URL",
		`url: "https://u:p@id.example"`:               "without credentials",
		`url: "https://id.example\n"`:                 "white space",
		`url: "https://id.example/.well-known/x"`:     "iss claim",
		`url: "https://gitlab.com"`:                   "all its customers",
		`jwks_url: "http://id.example/keys"`:          "issuer.jwks_url",
		`keys: "{}" jwks_url: "https://id.example"`:   "one source of keys",
		`keys: "text"`:                                "no public signing key",
		`ca: "text"`:                                  "no PEM certificate",
		`audiences: ""`:                               "must not be empty",
		`client_id: "other"`:                          "must include the client ID",
		`scopes: "email"`:                             "issuer.client_id: is required",
		`client_id: "app" scopes: "a b"`:              "must not contain spaces",
		`algorithms: "none"`:                          "not a supported",
		`algorithms: "HS256"`:                         "not a supported",
		`token_ttl {seconds: 43201}`:                  "maximum of 12h",
		`token_ttl {}`:                                "minimum",
		`required_claims {key: "a" value: "b*c"}`:     "not at the end",
		`required_claims {key: "a"}`:                  "must not be empty",
		`type: ISSUER_TYPE_KUBERNETES user_claim:"a"`: "no user or groups claim",

		`client_id: "app" redirect_url: "http://id.example/callback"`:    "issuer.redirect_url",
		`client_id: "app" redirect_url: "http://localhost:70000"`:        "between 1 and 65535",
		`url: "https://gitlab.com" required_claims {key: "a" value:"*"}`: "all its customers",
	} {
		if _, err := normalize(issuerWith(t, fields)); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", fields, err, want)
		}
	}
	if _, err := normalize(&pb.Issuer{Name: "corp", Url: issuerURL}); err == nil || !strings.Contains(err.Error(), "issuer.audiences: is required") {
		t.Errorf("without an audience: %v", err)
	}
}

func TestNormalize_Defaults(t *testing.T) {
	for fields, want := range map[string]time.Duration{``: time.Hour, `client_id: "app"`: 12 * time.Hour, `type: ISSUER_TYPE_KUBERNETES`: time.Hour} {
		i := must.Value(normalize(issuerWith(t, fields)))
		if again, err := normalize(i); err != nil || !proto.Equal(i, again) || i.GetTokenTtl().AsDuration() != want {
			t.Errorf("%s: got %v, and then %v, %v", fields, i, again, err)
		}
	}
}

// Anyone can read the CA of a login provider, so nothing else from its file may be stored.
func TestNormalize_KeepsOnlyCertificates(t *testing.T) {
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: testca.New().Issue().Certificate[0]}))
	i := issuerWith(t, "")
	i.Ca = "\ufeffpassword: hunter2\r\n" + strings.ReplaceAll(certificate, "\n", "\r\n")
	if got, err := normalize(i); err != nil || got.GetCa() != certificate {
		t.Errorf("got %q, %v", got.GetCa(), err)
	}
	i.Ca = certificate + strings.ReplaceAll(testoidc.New("").PEM(), "PUBLIC", "PRIVATE")
	if _, err := normalize(i); !fault.Is(err, fault.Invalid) {
		t.Errorf("with a private key: %v", err)
	}
}
