package acmespec

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

func normalizeDNS(d *pb.ACMEDNS) error {
	const at = field + "dns"
	switch {
	case d == nil:
		return nil
	case (d.GetRfc2136() == nil) == (d.GetWebhook() == nil):
		return fault.Field(at, "must have either `rfc2136` or `webhook`")
	}
	err := cmp.Or(valid.Duration(at+".propagation_delay", &d.PropagationDelay, time.Minute, 0, 30*time.Minute), normalizeName(at+".alias", &d.Alias))
	if w := d.GetWebhook(); w != nil {
		return cmp.Or(err, valid.WebhookURL(at+".webhook.url", w.GetUrl()), valid.CA(at+".webhook.ca", &w.Ca))
	}
	return cmp.Or(err, normalizeUpdate(at+".rfc2136.", d.GetRfc2136()))
}

func normalizeUpdate(at string, u *pb.ACMEDynamicUpdate) error {
	u.Algorithm = cmp.Or(valid.CanonicalHost(u.GetAlgorithm()), "hmac-sha256")
	switch {
	case !slices.Contains([]string{"hmac-sha256", "hmac-sha384", "hmac-sha512"}, u.GetAlgorithm()):
		return fault.Field(at+"algorithm", "must be hmac-sha256, hmac-sha384 or hmac-sha512")
	case u.GetKeyName() == "":
		return fault.Field(at+"key_name", "is missing").WithHint("use the name that the TSIG key has on the DNS server")
	}
	return cmp.Or(normalizeServer(at+"server", &u.Server), normalizeName(at+"zone", &u.Zone), normalizeName(at+"key_name", &u.KeyName),
		recode(at+"secret", &u.Secret, base64.StdEncoding))
}

// normalizeServer converts an address to the form HOST:PORT.
func normalizeServer(at string, server *string) error {
	host, port := *server, "53"
	if i := strings.LastIndexByte(host, ':'); strings.Count(host, ":") == 1 || strings.Contains(host, "]:") {
		host, port = host[:i], host[i+1:]
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fault.Field(at, "must be a host with an optional port between 1 and 65535")
	}
	host, err := valid.AddressOrHost(at, strings.Trim(host, "[]"))
	*server = valid.CanonicalHost(host) + ":" + port
	return err
}

// normalizeName validates an optional DNS name.
func normalizeName(at string, name *string) error {
	if *name == "" {
		return nil
	}
	if *name = valid.CanonicalHost(*name); !valid.IsHostName(*name) {
		return fault.Field(at, "is not a valid DNS name")
	}
	return nil
}
