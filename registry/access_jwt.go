package registry

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
)

// Defaults of tokens.
const (
	DefaultKeepKeys  = 5 * time.Minute
	DefaultClockSkew = time.Minute
)

// ProxyVerifies reports whether proxies verify tokens themselves. Those whose keys are outside the registry go to `supercluster auth`.
func ProxyVerifies(j *pb.Jwt) bool { return j.GetJwks() != "" || j.GetKeys().GetService() != "" }

func normalJWT(field string, j *pb.Jwt) error {
	if j == nil {
		return nil
	}
	if j.GetIssuer() == "" {
		return fault.Field(field+".issuer", "is missing").WithHint("write the claim `iss` of the tokens, such as https://id.example")
	}
	if j.Header = strings.ToLower(j.GetHeader()); j.GetHeader() == "authorization" {
		j.Header = ""
	}
	if j.GetHeader() != "" {
		if err := accessHeader(field+".header", &j.Header); err != nil {
			return err
		}
	}
	if err := cmp.Or(
		oneOf(field, named{"jwks", j.GetJwks() != ""}, named{"keys", j.GetKeys() != nil}),
		duration(field+".clock_skew", &j.ClockSkew, DefaultClockSkew, time.Second, 10*time.Minute),
	); err != nil {
		return err
	}
	switch {
	case j.GetKeys() != nil:
		return normalKeyService(field+".keys", j.GetKeys())
	case j.GetJwks() != "":
		return checkJWKS(field+".jwks", j.GetJwks())
	case !IsHTTPS(j.GetIssuer()):
		return fault.Field(field+".issuer", "is no https URL, so its keys cannot be discovered").WithHint("write them into jwks, or say in keys where they are")
	}
	return nil
}

func normalKeyService(field string, k *pb.KeyService) error {
	if err := duration(field+".keep", &k.Keep, DefaultKeepKeys, 10*time.Second, 24*time.Hour); err != nil {
		return err
	}
	switch {
	case k.GetUrl() == "" && !httpguts.ValidHostHeader(k.GetHost()):
		return fault.Field(field+".host", "%s is no host", shown(k.GetHost())).WithHint("such as id.example")
	case k.GetUrl() == "":
		return cmp.Or(destination(field, k.GetService(), "", k.GetPort()), requestTarget(field+".path", k.GetPath()))
	case k.GetService()+k.GetPort()+k.GetPath()+k.GetHost() != "":
		return fault.Field(field+".url", "excludes service, port, path and host").WithHint("name a URL or a service")
	case !IsHTTPS(k.GetUrl()):
		return fault.Field(field+".url", "is no https URL, or has a user in it").WithHint("register an issuer that speaks plain HTTP as a service, and name that")
	}
	return nil
}

// IsHTTPS reports whether a text is an https URL with a host and without credentials.
func IsHTTPS(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Scheme == "https" && u.Hostname() != "" && u.User == nil && u.Fragment == ""
}

// checkJWKS refuses a document without a public key or with a damaged one. Proxies would reject the whole host, and go on without the policy.
func checkJWKS(field, text string) error {
	var set struct {
		Keys []map[string]any `json:"keys"`
	}
	if err := json.Unmarshal([]byte(text), &set); err != nil {
		return fault.Field(field, "is no JSON: %v", err)
	}
	numbers := map[string][]string{"RSA": {"n", "e"}, "EC": {"x", "y"}, "OKP": {"x"}}
	for i, k := range set.Keys {
		kind, _ := k["kty"].(string)
		if k["d"] != nil || kind == "oct" {
			return fault.Field(field, "has a private key").WithHint("take it out, and use another one: who can read this policy has it")
		}
		parts, whole := numbers[kind]
		for _, part := range parts {
			value, _ := k[part].(string)
			_, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(value, "="))
			whole = whole && value != "" && err == nil
		}
		if !whole || kind != "RSA" && k["crv"] == nil {
			return fault.Field(field, "has no public key of RSA, EC or OKP in keys[%d]", i).WithHint("copy the document from the issuer again")
		}
	}
	if len(set.Keys) == 0 {
		return fault.Field(field, "has no public key").WithHint(`such as {"keys": [{"kty": "RSA", "kid": "1", "n": "...", "e": "AQAB"}]}`)
	}
	return nil
}
