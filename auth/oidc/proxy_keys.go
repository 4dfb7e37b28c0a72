package oidc

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
)

// Service locates a key set that a proxy fetches from one of its clusters.
type Service struct{ Cluster, Host, Path string }

func (i *Providers) fetchService(ctx context.Context, from Service) (*Provider, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	text, err := i.cfg.FetchService(ctx, from, maxDocument)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "cannot fetch the keys from service %s", from.Cluster)
	}
	keys, _, err := ParseProxyKeys(text)
	return &Provider{keys: keys}, err
}

// ParseProxyKeys parses a JWKS document as leniently as Envoy does, and counts the keys that it cannot use. The result
// is never nil.
func ParseProxyKeys(text []byte) (keys Keys, skipped int, err error) {
	var set keySet
	if json.Unmarshal(textfile.Decode(text), &set) != nil || set.Keys == nil {
		return Keys{}, 0, fault.New(fault.Unavailable, "the keys are not a JWKS document of at most %s", fault.Size(maxDocument))
	}
	for n, key := range set.Keys {
		set.Keys[n] = canonicalKey(key)
	}
	keys = append(Keys{}, set.usable()...)
	return keys, len(set.Keys) - len(keys), nil
}

var coordinateSizes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}

// canonicalKey removes padding and certificates, and gives coordinates the size that go-jose requires.
func canonicalKey(text []byte) []byte {
	var in map[string]any
	_ = json.Unmarshal(text, &in) // anything else becomes a key without a type
	out := map[string]string{}
	for _, name := range []string{"kty", "kid", "alg", "use", "crv", "d"} {
		if value, _ := in[name].(string); value != "" {
			out[name] = value
		}
	}
	for _, name := range []string{"n", "e", "x", "y"} {
		value, _ := in[name].(string)
		number, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(value, "="))
		if err != nil || value == "" {
			continue
		}
		if size := coordinateSizes[out["crv"]]; size > 0 {
			number = bytes.TrimLeft(number, "\x00")
			number = append(make([]byte, max(0, size-len(number))), number...)
		}
		out[name] = base64.RawURLEncoding.EncodeToString(number)
	}
	text, _ = json.Marshal(out) // strings always encode
	return text
}
