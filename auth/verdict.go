package auth

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
)

// Verdict is the result of a check. It can be shared between requests, and must not be changed.
type Verdict struct {
	// Status is 0 if the request may pass. Otherwise the proxy responds with this status and Text.
	Status int
	Text   string
	// Cause is why the credentials could not be verified, with status 503. It is not for the client.
	Cause error
	// Headers alternates names and values: of the response, or those to set in the request. Empty values are skipped.
	Headers []string
	// Remove is a header with credentials that the service must not receive, or empty.
	Remove string
	// Consumer is TENANT/NAMESPACE/NAME.
	Consumer, Plan string
	// Claims are those of a token or session, with scopes as lists.
	Claims map[string]any
}

// admitConsumer lets a request in, without the header that had the key or password.
func (r *request) admitConsumer(c *consumer, header string) *Verdict {
	if slices.Contains(r.check.GetKeep(), header) {
		header = ""
	}
	v := c.admitted.Load()
	if v == nil || v.Remove != header {
		name := c.GetTenant() + "/" + c.GetNamespace() + "/" + c.GetName()
		v = &Verdict{
			Headers: []string{policy.HeaderConsumer, name, policy.HeaderPlan, c.GetPlan()}, Remove: header, Consumer: name,
			Plan: c.GetPlan(),
		}
		c.admitted.Store(v)
	}
	return v
}

// admitClaims lets a request in with the headers that Envoy's own filter for tokens sets. payload is a JSON object.
func admitClaims(payload []byte) (*Verdict, error) {
	parsed := &structpb.Struct{} // unlike a map, it rejects repeated names and invalid UTF-8
	if json.Unmarshal(payload, parsed) != nil {
		return nil, fault.New(fault.Unauthenticated, "the claims are not a JSON object")
	}
	claims := parsed.AsMap()
	for _, name := range policy.ScopeClaims() {
		if text, _ := claims[name].(string); text != "" {
			var words []any
			for word := range strings.FieldsSeq(text) {
				words = append(words, word)
			}
			claims[name] = words
		}
	}
	subject, _ := claims["sub"].(string)
	if !httpguts.ValidHeaderFieldValue(subject) {
		return nil, fault.New(fault.Unauthenticated, "the subject contains control characters")
	}
	return &Verdict{
		Headers: []string{policy.HeaderSubject, subject, policy.HeaderClaims, base64.RawURLEncoding.EncodeToString(payload)},
		Claims:  claims,
	}, nil
}

// reply has the proxy answer the client itself. pairs are names and values of headers.
func reply(code int, text string, pairs ...string) *Verdict {
	return &Verdict{Status: code, Text: text + "\n", Headers: append(pairs, "cache-control", "no-store")}
}
