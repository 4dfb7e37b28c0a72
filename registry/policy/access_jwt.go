package policy

import (
	"cmp"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
	"supercluster/registry/valid"
)

// Defaults for token verification.
const (
	DefaultKeepKeys  = 5 * time.Minute
	DefaultClockSkew = time.Minute
)

// OneTenantHint is the hint for an error about a multi-tenant issuer.
const OneTenantHint = "specify the issuer of a single tenant, such as https://login.microsoftonline.com/TENANT_ID/v2.0"

var (
	multiTenantIssuer = regexp.MustCompile(`(?i)\{tenantid\}|^https://login\.microsoftonline\.(com|us)/(common|organizations|consumers)(/|$)`)
	keysHostName      = regexp.MustCompile(`^[A-Za-z0-9.-]+$`)
)

// ProxyVerifies reports whether proxies verify tokens themselves. If the keys are outside the
// registry, `supercluster auth` verifies the tokens instead.
func ProxyVerifies(j *pb.Jwt) bool { return j.GetJwks() != "" || j.GetKeys().GetService() != "" }

func normalJWT(field string, j *pb.Jwt) error {
	if j == nil {
		return nil
	}
	if j.GetIssuer() == "" {
		return fault.Field(field+".issuer", "is missing").WithHint("specify the value of the tokens' `iss` claim, such as https://id.example")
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
		checkIssuer(field+".issuer", j.GetIssuer()),
		oneOf(field, named{"jwks", j.GetJwks() != ""}, named{"keys", j.GetKeys() != nil}),
		valid.Duration(field+".clock_skew", &j.ClockSkew, DefaultClockSkew, time.Second, 10*time.Minute),
	); err != nil {
		return err
	}
	switch {
	case j.GetKeys() != nil:
		return normalKeyService(field+".keys", j.GetKeys())
	case j.GetJwks() != "":
		j.Jwks = textfile.Decode(j.GetJwks()) // pasted from a file
		return checkJWKS(field+".jwks", j.GetJwks())
	case !IsHTTPS(j.GetIssuer()):
		return fault.Field(field+".issuer", "must be an https URL for key discovery").WithHint("put the keys in jwks, or specify their location in keys")
	}
	return nil
}

func normalKeyService(field string, k *pb.KeyService) error {
	if err := valid.Duration(field+".keep", &k.Keep, DefaultKeepKeys, 10*time.Second, 24*time.Hour); err != nil {
		return err
	}
	switch {
	case k.GetUrl() == "" && k.GetHost() != "" && !isAuthority(k.GetHost()):
		return fault.Field(field+".host", "%s is not a valid host", valid.Quote(k.GetHost())).WithHint("for example, id.example")
	case k.GetUrl() == "":
		return cmp.Or(destination(field, k.GetService(), "", k.GetPort()), requestTarget(field+".path", k.GetPath()))
	case k.GetService()+k.GetPort()+k.GetPath()+k.GetHost() != "":
		return fault.Field(field+".url", "cannot be combined with service, port, path or host").WithHint("specify either a URL or a service")
	case !IsHTTPS(k.GetUrl()):
		return fault.Field(field+".url", "must be an https URL without credentials").WithHint("if the issuer uses plain HTTP, register it as a service and set keys.service")
	}
	return nil
}

// isAuthority reports whether Envoy accepts text as the host and optional port of a URL.
func isAuthority(text string) bool {
	u, err := url.Parse("http://" + text) // checks an IPv6 address in brackets
	if err != nil || u.Host != text || strings.HasSuffix(text, ":") {
		return false
	}
	_, err = strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16)
	return err == nil && (text[0] == '[' || keysHostName.MatchString(u.Hostname()))
}

// IsHTTPS reports whether text is an https URL with a host and without credentials or a fragment.
func IsHTTPS(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Scheme == "https" && u.Hostname() != "" && u.User == nil && u.Fragment == ""
}

// checkIssuer rejects the multi-tenant issuers of Microsoft Entra ID, whose tokens have a different
// issuer for each tenant.
func checkIssuer(field, issuer string) error {
	if multiTenantIssuer.MatchString(issuer) {
		return fault.Field(field, "%s is a multi-tenant issuer, but a policy requires exactly one issuer", valid.Quote(issuer)).WithHint(OneTenantHint)
	}
	return nil
}
